/** Gives the target the settings and the progress of the source's share groups. */
import { KafkaError } from "../../client/mod.ts";
import { FURTHER_IN_TARGET, type GroupCopy, groupSettings } from "../copy/groups.ts";
import type { Session } from "../copy/session.ts";
import { changeSettings, settingChanges, textOf } from "../copy/settings.ts";
import { type CopiedRecords, importShareGroup, readShareGroup, type ShareGroupState, shareGroupWithin } from "../copy/share_groups.ts";
import { attemptEach, type Round } from "./round.ts";

export class ShareGroupMirror {
  /** Settings that the target has refused, as `name=value`. */
  readonly #refused = new Set<string>();

  /** Reads the share groups of the source. A failure is a problem of the round, and does not hold up the records. */
  async read(round: Round, ids: readonly string[]): Promise<readonly ShareGroupState[]> {
    const groups: ShareGroupState[] = [];
    await attemptEach(round, ids, async (groupId) => void groups.push(await readShareGroup(round.source, groupId)));
    return groups;
  }

  /** Returns the groups that lack progress because their workers run in the target. @param active the groups with members there. */
  async copy(
    round: Round,
    states: readonly ShareGroupState[],
    copyOf: (topic: string) => CopiedRecords | undefined,
    active: ReadonlySet<string>,
  ): Promise<readonly string[]> {
    const { target, notes } = round;
    const blocked: string[] = [];
    const groups = states.map((state) => shareGroupWithin(state, copyOf, notes)).filter(({ offsets }) => offsets.length > 0);
    await attemptEach(round, groups, async (group) => {
      if (!active.has(group.groupId)) await this.#copySettings(target, group);
      try {
        if (await importShareGroup(target, group)) notes.add(FURTHER_IN_TARGET, [group.groupId]);
      } catch (error) {
        if (!(error instanceof KafkaError && error.error === "NON_EMPTY_GROUP")) throw error;
        blocked.push(group.groupId);
      }
    });
    return blocked;
  }

  /** Removes no setting, so that a group from Apache Kafka can get Barnabas's own settings before its workers move. */
  async #copySettings(target: Session, { groupId, settings }: GroupCopy): Promise<void> {
    if (Object.keys(settings).length === 0) return;
    const found = await groupSettings(target, groupId);
    const differing = settingChanges(settings).filter(({ name, value }) => found[name] !== value);
    const untried = differing.filter((change) => !this.#refused.has(`${groupId} ${textOf(change)}`));
    for (const change of await changeSettings(target, { type: "group", name: groupId }, untried)) {
      this.#refused.add(`${groupId} ${textOf(change)}`);
      target.notes.leaveOut(`Left out the setting "${textOf(change)}", which the target does not accept`, [groupId]);
    }
  }
}
