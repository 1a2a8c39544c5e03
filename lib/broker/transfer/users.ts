/**
 * ExportUsers and ImportUsers, version 0: copy the stored SCRAM keys of users to another cluster (decision 61). Kafka's own APIs neither
 * return these keys nor accept them. Both need the permission to alter the cluster. With the keys, a caller could guess passwords
 * unnoticed, so a cluster that allows everything by default gives them only to its super users.
 */
import { ExportUsers, ImportUsers, type Infer, SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN, SCRAM_MECHANISMS } from "../../protocol/mod.ts";
import { type AccessRecord } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { transferOutcome } from "./records.ts";

/** Up to 1,026 bytes in base64. */
const BASE64 = /^(?=.)(?:[A-Za-z\d+/]{4}){0,341}(?:[A-Za-z\d+/]{2}(?:==|[A-Za-z\d+/][A-Za-z\d+/=]))?$/;
/** Size of the keys of each mechanism. */
const KEY_BYTES = [32, 64];

export const exportUsers = handler({
  api: ExportUsers,
  access: onCluster("alter"),
  async handle(_request, { services: { controller, authorizer }, connection, deadline }) {
    await controller.current(deadline);
    if (controller.image.access.users.size > 0 && !authorizer.isAdministrator(connection)) {
      const message =
        `Cannot export the keys of users: add ${connection.principal} to "super.users", or enforce ACLs and allow it to alter the cluster`;
      return { ...transferOutcome("CLUSTER_AUTHORIZATION_FAILED", message), credentials: [] };
    }
    const credentials = [...controller.image.access.users].flatMap(([user, stored]) =>
      SCRAM_MECHANISMS.flatMap((name, at) => stored[name] === undefined ? [] : [{ user, mechanism: at + 1, ...stored[name] }])
    );
    return { ...transferOutcome("NONE", null), credentials };
  },
  refuse: (_request, error, errorMessage) => ({ ...transferOutcome(error, errorMessage), credentials: [] }),
});

export const importUsers = handler({
  api: ImportUsers,
  access: onCluster("alter"),
  async handle(request, { services: { controller, authorizer }, connection, deadline }) {
    for (const { user } of request.credentials) {
      const refusal = authorizer.refusalOfPassword(connection, user);
      if (refusal !== null) return transferOutcome("CLUSTER_AUTHORIZATION_FAILED", refusal);
    }
    const invalid = request.credentials.find((credential) => !isValid(credential));
    if (invalid !== undefined) return transferOutcome("UNACCEPTABLE_CREDENTIAL", `The keys of user "${invalid.user}" are invalid`);
    const records = request.credentials.map(({ user, mechanism, ...credential }): AccessRecord => (
      { type: "credentialChanged", user, mechanism: SCRAM_MECHANISMS[mechanism - 1]!, credential }
    ));
    await controller.current(deadline);
    const row = records.length === 0 ? null : await controller.changeAccess(records, deadline);
    return row === null || row.ok ? transferOutcome("NONE", null) : transferOutcome(row.error, row.message);
  },
  refuse: (_request, error, errorMessage) => transferOutcome(error, errorMessage),
});

function isValid({ user, mechanism, salt, iterations, storedKey, serverKey }: Infer<typeof ImportUsers.request>["credentials"][number]) {
  const isKey = (key: string) => BASE64.test(key) && Uint8Array.fromBase64(key).length === KEY_BYTES[mechanism - 1];
  const hasValidCost = iterations >= SCRAM_ITERATIONS_MIN && iterations <= SCRAM_ITERATIONS_MAX;
  const hasValidSecrets = BASE64.test(salt) && isKey(storedKey) && isKey(serverKey);
  return user !== "" && hasValidCost && hasValidSecrets;
}
