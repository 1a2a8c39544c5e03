/** The area for users, ACLs and quotas. */
import { Empty, href, isGranted, Page, Tabs } from "../ui/mod.ts";
import { Acls } from "./acls.tsx";
import { CheckAccess } from "./check.tsx";
import { Quotas } from "./quotas.tsx";
import { Users } from "./users.tsx";

const TABS = [
  { segment: "users", label: "Users", View: Users, needs: "describe" },
  { segment: "acls", label: "ACLs", View: Acls, needs: "describe" },
  { segment: "check", label: "Check access", View: CheckAccess, needs: "describe" },
  { segment: "quotas", label: "Quotas", View: Quotas, needs: "describe-configs" },
] as const;

const offeredTabs = () => TABS.filter(({ needs }) => isGranted(needs, "cluster"));

export const isSecurityOffered = (): boolean => offeredTabs().length > 0;

export function Security({ path: [segment] }: { readonly path: readonly string[] }) {
  const tabs = offeredTabs();
  const current = TABS.find((tab) => tab.segment === segment) ?? tabs[0];
  return (
    <Page title="Security">
      <Tabs label="Security" tabs={tabs.map((tab) => ({ ...tab, href: href(["security", tab.segment]), isCurrent: tab === current }))} />
      {current ? <current.View /> : <Empty title="Not allowed">Ask an administrator for the permission "describe" on the cluster.</Empty>}
    </Page>
  );
}
