/** The area for consumer groups. */
import { Page } from "../ui/mod.ts";
import { GroupPage } from "./group.tsx";
import { GroupList } from "./list.tsx";

export function Groups({ path: [groupId] }: { readonly path: readonly string[] }) {
  return groupId ? <GroupPage key={groupId} groupId={groupId} /> : (
    <Page title="Groups">
      <GroupList />
    </Page>
  );
}
