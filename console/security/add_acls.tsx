/** The dialog that adds the ACLs of a producer, those of a consumer, or any single one. */
import { useState } from "preact/hooks";
import { api, apiList, Checkbox, FormDialog, Notice, plural, type Responses, Select, TextField, useData, useForm } from "../ui/mod.ts";
import { type Acl, type AclResourceType, aclText, CLUSTER_NAME, OPERATIONS, principalOf, RESOURCE_TYPES } from "./acl.ts";

const INITIAL = {
  role: "producer" as "producer" | "consumer" | "custom",
  user: "",
  host: "*",
  name: "",
  group: "",
  transactionalId: "",
  isPrefix: false,
  type: "topic" as AclResourceType,
  operation: "read" as Acl["operation"],
  permission: "allow" as Acl["permission"],
};

function aclsOf({ role, user, host, name, group, transactionalId, isPrefix, type, operation, permission }: typeof INITIAL): Acl[] {
  const acl = (operation: Acl["operation"], resourceType: AclResourceType, resourceName: string): Acl => ({
    principal: principalOf(user),
    host,
    operation,
    resourceType,
    resourceName: resourceType === "cluster" ? CLUSTER_NAME : resourceName,
    patternType: isPrefix && resourceType !== "cluster" && resourceName !== "*" ? "prefixed" : "literal",
    permission: role === "custom" ? permission : "allow",
  });
  // "read" and "write" include "describe".
  const acls = {
    producer: [acl("write", "topic", name), acl("write", "transactional-id", transactionalId)],
    consumer: [acl("read", "topic", name), acl("read", "group", group)],
    custom: [acl(operation, type, name)],
  }[role];
  return user === "" ? [] : acls.filter(({ resourceName }) => resourceName !== "");
}

/** Returns why the ACLs of a user or a group may apply to no client. */
async function loadNote(user: string, signal: AbortSignal): Promise<string | null> {
  if (user === "" || user.endsWith(":")) return null;
  const query = { principal: principalOf(user), operation: "describe", resourceType: "cluster" };
  return (await api<Responses.Decision>("GET", ["acls", "check"], { query, signal })).note;
}

export function AddAcls({ user = "", onClose }: { readonly user?: string; readonly onClose: () => void }) {
  const [form, bind] = useForm({ ...INITIAL, user });
  // Half a name gets no note.
  const [enteredUser, setEnteredUser] = useState(user);
  const note = useData((signal) => loadNote(enteredUser, signal), [enteredUser], null).data;
  const users = useData((signal) => apiList(["users"], (page: Responses.UserPage) => page.users, { signal }), [], null).data ?? [];
  const operations = [...OPERATIONS[form.type], "all" as const];
  const operation = operations.includes(form.operation) ? form.operation : operations[0]!;
  const acls = aclsOf({ ...form, operation });
  const isCustom = form.role === "custom";
  const submit = () => api("POST", ["acls"], { body: { acls } }).then(() => `Added ${plural(acls.length, "ACL")}`);
  return (
    <FormDialog title={user === "" ? "Add ACLs" : "Grant access"} action="Add" onSubmit={submit} onClose={onClose}>
      <Select label="Role" options={[["producer", "Producer"], ["consumer", "Consumer"], ["custom", "Custom"]]} {...bind("role")} />
      <div class="fields" onFocusOut={() => setEnteredUser(form.user)}>
        <TextField
          label="User"
          required
          hint="A name, Group:NAME for a group of the identity provider, or * for all"
          suggestions={users.map(({ name }) => name)}
          {...bind("user")}
        />
        <TextField label="Host" required hint="An IP address, a subnet such as 10.0.0.0/8, or * for any" {...bind("host")} />
      </div>
      {isCustom && (
        <div class="fields">
          <Select label="Permission" options={[["allow", "Allow"], ["deny", "Deny"]]} {...bind("permission")} />
          <Select label="Resource" options={RESOURCE_TYPES} {...bind("type")} />
          <Select label="Operation" options={operations.map((one) => [one, one])} {...bind("operation")} value={operation} />
        </div>
      )}
      {!(isCustom && form.type === "cluster") && (
        <>
          <div class="fields">
            <TextField label={isCustom ? "Name" : "Topic"} required hint="* means all" {...bind("name")} />
            {form.role === "consumer" && <TextField label="Consumer group" required hint="* means all" {...bind("group")} />}
            {form.role === "producer" && <TextField label="Transactional id" hint="Only for transactions" {...bind("transactionalId")} />}
          </div>
          <Checkbox label="Names are prefixes" {...bind("isPrefix")} />
        </>
      )}
      {acls.length > 0 && <div class="notice neutral">{acls.map((acl) => <div key={acl.resourceType}>{aclText(acl)}</div>)}</div>}
      {note && enteredUser === form.user && <Notice tone="warning">{note}</Notice>}
    </FormDialog>
  );
}
