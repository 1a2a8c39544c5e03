/** Stores changes of users, ACLs and quotas. */
import type { Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import type { AccessRecord } from "../../../state/mod.ts";
import { Refused } from "../../../http/api/mod.ts";

/** Applies all changes or none. @throws {Refused} */
export async function changeAccess({ controller }: Services, changes: readonly AccessRecord[], deadline: Deadline): Promise<void> {
  if (changes.length === 0) return;
  const row = await controller.changeAccess(changes, deadline);
  if (!row.ok) throw new Refused(row.error, row.message);
}

/** Call this before a search for entries to delete. With outdated metadata, an entry could survive unnoticed. @throws {Refused} */
export async function requireCurrentMetadata({ controller }: Services, deadline: Deadline): Promise<void> {
  if (await controller.current(deadline)) return;
  throw new Refused("NOT_CONTROLLER", "Cannot delete anything, because the metadata of this node may be outdated: ask another node");
}
