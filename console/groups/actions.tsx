/** The changes of a group: reset offsets, delete offsets, delete the group. */
import { useState } from "preact/hooks";
import { ActionMenu, api, DialogButton, FormDialog, href, isReadOnly, may, type MenuItem, navigate, plural, Select } from "../ui/mod.ts";
import { ResetDialog } from "./reset.tsx";
import { StopFirst } from "./stop_first.tsx";
import type { Group } from "./types.ts";
import { firstOf } from "./verdict.tsx";

interface DialogProps {
  readonly group: Group;
  readonly topics: readonly string[];
  readonly onClose: () => void;
}

export function GroupActions({ group }: { readonly group: Group }) {
  const all = [...new Set(group.offsets.map(({ topic }) => topic))];
  const topics = all.filter((topic) => may("read", "topic", topic));
  const mayDelete = may("delete", "group", group.groupId);
  const deletions: readonly MenuItem[] = [
    {
      label: "Delete offsets",
      isOffered: mayDelete && topics.length > 0,
      isDestructive: true,
      dialog: (close) => <DeleteOffsets group={group} topics={topics} onClose={close} />,
    },
    {
      label: "Delete group",
      isOffered: mayDelete,
      isDestructive: true,
      dialog: (close) => <DeleteGroup group={group} topics={all} onClose={close} />,
    },
  ];
  return (
    <>
      {topics.length > 0 && !isReadOnly.value && may("read", "group", group.groupId) && (
        <DialogButton kind="primary" dialog={(close) => <ResetDialog group={group} topics={topics} onClose={close} />}>
          Replay or skip
        </DialogButton>
      )}
      <ActionMenu items={deletions} />
    </>
  );
}

const CONSEQUENCE = "Consumers then start where auto.offset.reset says, and read records again or skip them.";

function DeleteOffsets({ group: { groupId, offsets, members }, topics, onClose }: DialogProps) {
  const [topic, setTopic] = useState(topics[0]!);
  const readers = members.filter(({ assignment }) => assignment?.some((one) => one.topic === topic));
  const submit = async () => {
    await api("DELETE", ["groups", groupId, "offsets"], { query: { topic } });
    return `Deleted the offsets in ${topic}`;
  };
  return (
    <FormDialog
      title="Delete offsets"
      action="Delete offsets"
      isDestructive
      canSubmit={readers.length === 0}
      onSubmit={submit}
      onClose={onClose}
    >
      <Select label="Topic" value={topic} onChange={setTopic} options={topics.map((name) => [name, name])} />
      <p>
        The group loses its position in {plural(offsets.filter((row) => row.topic === topic).length, "partition")} of this topic.{" "}
        {CONSEQUENCE}
      </p>
      <StopFirst members={readers} />
    </FormDialog>
  );
}

function DeleteGroup({ group: { groupId, offsets, members }, topics, onClose }: DialogProps) {
  const submit = async () => {
    await api("DELETE", ["groups", groupId]);
    navigate(href(["groups"]));
    return "Deleted the group";
  };
  return (
    <FormDialog
      title="Delete the group"
      action="Delete group"
      isDestructive
      canSubmit={members.length === 0}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>
        The group <bdi>{groupId.slice(0, 200)}</bdi> {offsets.length === 0
          ? "has no committed offsets."
          : `loses its position in ${plural(offsets.length, "partition")} of ${firstOf(topics)}. ${CONSEQUENCE}`}
      </p>
      <StopFirst members={members} />
    </FormDialog>
  );
}
