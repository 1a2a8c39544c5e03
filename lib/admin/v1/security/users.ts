/** Operations on the users in the metadata. */
import { z } from "@hono/zod-openapi";
import { PASSWORD_LENGTH_MAX, passwordChanges, type Services, USER_NAME_LENGTH_MAX } from "../../../broker/mod.ts";
import { SCRAM_MECHANISMS } from "../../../protocol/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { problemOf } from "../../../http/mod.ts";
import { type Api, field, nextCursor, onCluster, pageByText, pageQuery, Refused } from "../../../http/api/mod.ts";
import { changeAccess, requireCurrentMetadata } from "./change_access.ts";

const tag = "security";

const user = z.string().min(1).max(USER_NAME_LENGTH_MAX).openapi({ description: "Name of a user, without `User:`", example: "alice" });

export const User = z.object({
  name: user,
  mechanisms: field(z.array(z.enum(SCRAM_MECHANISMS)), "Stored credentials. Each one also works with PLAIN and HTTP", ["SCRAM-SHA-256"]),
}).openapi("User");
export const UserPage = z.object({ users: field(z.array(User), "Ordered by name", []), nextCursor }).openapi("UserPage");

export function userRoutes(api: Api, services: Services): void {
  listRoute(api, services);
  changingRoutes(api, services);
}

function listRoute(api: Api, services: Services): void {
  const { controller } = services;
  api.add({
    method: "get",
    path: "/v1/users",
    id: "listUsers",
    tag,
    summary: "List users",
    description: "Users whose password the cluster stores. Omits users from JAAS settings, tokens and certificates.",
    query: pageQuery,
    access: [onCluster("describe")],
    answer: UserPage,
    answers: { 200: "A page of users" },
  }, ({ query }) => {
    const { rows, nextCursor } = pageByText(controller.image.access.users.keys(), (name) => name, query);
    return { status: 200, body: { users: rows.map((name) => viewOf(services, name)), nextCursor } };
  });
}

function changingRoutes(api: Api, services: Services): void {
  api.add({
    method: "put",
    path: "/v1/users/{user}",
    id: "setUser",
    tag,
    summary: "Create a user or change a password",
    description: "The password works with PLAIN, both SCRAM mechanisms and HTTP. The cluster stores only salted hashes of it.",
    params: { user },
    body: z.strictObject({ password: field(z.string().min(1).max(PASSWORD_LENGTH_MAX), "The new password", "a long random text") })
      .openapi("Password"),
    hasSecretBody: true,
    access: [onCluster("alter")],
    answer: User,
    answers: { 200: "The user" },
    problems: [507],
  }, async ({ params, body, caller, deadline }) => {
    const refusal = services.authorizer.refusalOfPassword(caller, params.user);
    if (refusal !== null) throw new Refused(problemOf("not-authorized", refusal));
    await changeAccess(services, passwordChanges(services.io, params.user, body.password), deadline);
    return { status: 200, body: { name: params.user, mechanisms: SCRAM_MECHANISMS } };
  });

  api.add({
    method: "delete",
    path: "/v1/users/{user}",
    id: "deleteUser",
    tag,
    summary: "Delete a user",
    description: "Deletes the credentials of a user and closes its connections. Its ACLs and quotas stay.",
    params: { user },
    access: [onCluster("alter")],
    loses: async ({ params: { user }, deadline }) => {
      await existingUser(services, user, deadline);
      return `Deletes the password of user "${user}", and closes its connections. The password cannot be restored.`;
    },
    answer: User,
    answers: { 200: "The deleted user" },
    problems: [404, 507],
  }, async ({ params: { user }, deadline }) => {
    const body = await existingUser(services, user, deadline);
    const removals = SCRAM_MECHANISMS.map((mechanism) => ({ type: "credentialChanged", user, mechanism, credential: null } as const));
    await changeAccess(services, removals, deadline);
    return { status: 200, body };
  });
}

/** @throws {Refused} if the user does not exist. */
async function existingUser(services: Services, name: string, deadline: Deadline): Promise<z.output<typeof User>> {
  await requireCurrentMetadata(services, deadline);
  const view = viewOf(services, name);
  if (view.mechanisms.length === 0) throw new Refused("RESOURCE_NOT_FOUND", `There is no user "${name}": list them at /v1/users`);
  return view;
}

function viewOf({ controller }: Services, name: string): z.output<typeof User> {
  const credentials = controller.image.access.users.get(name) ?? {};
  return { name, mechanisms: SCRAM_MECHANISMS.filter((mechanism) => mechanism in credentials) };
}
