/** Creates a topic. Empty fields leave the choice to the cluster. */
import { parseSetting } from "../settings/units.ts";
import { api, DialogButton, FormDialog, href, may, navigate, Select, TextField, useForm } from "../ui/mod.ts";

const POLICIES = [
  ["", "Default of the cluster"],
  ["delete", "Delete old records"],
  ["compact", "Keep the last record of each key"],
  ["compact,delete", "Both"],
] as const;

export function CreateTopicButton() {
  if (!may("create", "topic") && !may("create", "cluster")) return null;
  return <DialogButton kind="primary" dialog={(close) => <CreateTopic onClose={close} />}>Create topic</DialogButton>;
}

function CreateTopic({ onClose }: { readonly onClose: () => void }) {
  const [form, bind] = useForm({ name: "", partitions: "", replicas: "", policy: "" as typeof POLICIES[number][0], retention: "" });
  const hasRetention = form.policy !== "compact";
  const submit = async () => {
    const name = form.name.trim();
    const configs = {
      ...form.policy !== "" && { "cleanup.policy": form.policy },
      ...hasRetention && form.retention !== "" && { "retention.ms": parseSetting("retention.ms", form.retention) },
    };
    const [partitions, replicationFactor] = [form.partitions, form.replicas].map((text) => text === "" ? undefined : Number(text));
    await api("POST", ["topics"], { body: { topics: [{ name, partitions, replicationFactor, configs }] } });
    navigate(href(["topics", name]));
    return `Created topic "${name}"`;
  };
  return (
    <FormDialog title="Create topic" action="Create" onSubmit={submit} onClose={onClose}>
      <TextField
        label="Name"
        required
        pattern="\s*[a-zA-Z0-9._\-]{1,249}\s*"
        hint="Letters, digits, dots, underscores and hyphens."
        {...bind("name")}
      />
      <div class="fields">
        <TextField
          label="Partitions"
          type="number"
          min={1}
          placeholder="Default"
          hint="This many consumers of a group can share the work. You can add more later."
          {...bind("partitions")}
        />
        <TextField
          label="Replicas"
          type="number"
          min={1}
          placeholder="Default"
          hint="Copies on different nodes. With three, any one node can fail."
          {...bind("replicas")}
        />
      </div>
      <Select
        label="Cleanup"
        options={POLICIES}
        hint="Delete old records for events. Keep the last record of each key for state."
        {...bind("policy")}
      />
      {hasRetention && (
        <TextField
          label="Keep records for"
          placeholder="Default"
          pattern="\s*(-1|\d+\s*[a-zA-Z]+)\s*"
          hint="For example 12 h or 30 d. With -1, records stay forever."
          {...bind("retention")}
        />
      )}
    </FormDialog>
  );
}
