/** Explains whether the ACLs allow a user an operation. */
import { api, Await, Empty, Notice, param, type Responses, Select, setParams, TextField, useData } from "../ui/mod.ts";
import { type Acl, aclText, OPERATIONS, principalOf, RESOURCE_TYPES, resourceText } from "./acl.ts";
import { NotEnforced } from "./acls.tsx";

type Decision = Responses.Decision;

const REASONS = {
  "super-user": "The user or one of its groups is in the setting super.users.",
  "acl": "This ACL decides:",
  "no-match": "The resource has ACLs, but none of them allows this. Add one.",
  "no-acls": "The resource has no ACLs, so the setting allow.everyone.if.no.acl.found decides.",
};

const bind = (name: string) => ({ value: param(name), onChange: (value: string) => setParams({ [name]: value }) });

export function CheckAccess() {
  const [resourceType] = RESOURCE_TYPES.find(([type]) => type === param("type")) ?? RESOURCE_TYPES[0];
  const operations = OPERATIONS[resourceType];
  const operation = operations.find((one) => one === param("operation")) ?? operations[0]!;
  const hasName = resourceType !== "cluster";
  const question = {
    principal: principalOf(param("user")),
    groups: param("groups"),
    host: param("host"),
    operation,
    resourceType,
    resourceName: hasName ? param("name") : "",
  };
  return (
    <>
      <div class="fields">
        <TextField label="User" {...bind("user")} />
        <TextField label="Member of" placeholder="group1; group2" {...bind("groups")} />
        <Select label="Operation" options={operations.map((one) => [one, one])} {...bind("operation")} value={operation} />
        <Select label="Resource" options={RESOURCE_TYPES} {...bind("type")} value={resourceType} />
        {hasName && <TextField label="Name" {...bind("name")} />}
        <TextField label="Host" placeholder="Optional IP address" {...bind("host")} />
      </div>
      {param("user") === "" || (hasName && param("name") === "")
        ? <Empty title="Why is a client denied?">Enter a user and a resource to see the decision and its reason.</Empty>
        : <Answer question={question} />}
    </>
  );
}

function Answer({ question }: { readonly question: Omit<Acl, "patternType" | "permission"> & { readonly groups: string } }) {
  const loaded = useData((signal) => api<Decision>("GET", ["acls", "check"], { query: question, signal }), Object.values(question));
  return (
    <Await loaded={loaded}>
      {({ isAllowed, reason, acl, note, isEnforced }) => (
        <>
          <Notice tone={isAllowed ? "good" : "bad"}>
            <strong>
              {isAllowed ? "Allowed" : "Denied"}: "{question.operation}" on {resourceText({ ...question, patternType: "literal" })} for{" "}
              {question.principal}
            </strong>
            <p>{REASONS[reason]} {acl && `${aclText(acl)}.`}</p>
          </Notice>
          {note && <Notice>{note}</Notice>}
          {!isEnforced && <NotEnforced />}
        </>
      )}
    </Await>
  );
}
