/** The settings of a topic, of one node, or of all nodes. */
import "./settings.css";
import { api, apiList, Await, href, may, Page, type Responses, Tabs, useData } from "../ui/mod.ts";
import { SettingList } from "./list.tsx";
import type { Setting } from "./setting.tsx";

export function TopicSettings({ topic }: { readonly topic: string }) {
  const path = ["topics", topic, "configs"];
  const loaded = useData((signal) => apiList(path, (page: Responses.ConfigPage) => page.configs, { signal }), [topic]);
  const scope = { path, source: "topic", mayChange: may("alter-configs", "topic", topic) };
  return <Await loaded={loaded}>{(settings) => <SettingList settings={settings} scope={scope} />}</Await>;
}

type Cluster = Responses.Cluster;

export function Settings({ path: [node = ""] }: { readonly path: readonly string[] }) {
  const loaded = useData((signal) => api<Cluster>("GET", ["cluster"], { signal }), []);
  return (
    <Page title="Settings">
      <Await loaded={loaded}>
        {({ nodeId, brokers }) => (
          <>
            <Tabs
              label="Nodes"
              tabs={[
                { label: "Cluster", href: href(["settings"]), isCurrent: node === "" },
                ...brokers.map(({ id }) => ({ label: `Node ${id}`, href: href(["settings", id]), isCurrent: node === String(id) })),
              ]}
            />
            <NodeSettings key={node} node={node || String(nodeId)} isForAll={node === ""} />
          </>
        )}
      </Await>
    </Page>
  );
}

/** The API lists only those settings of the cluster that are set. The others, with their descriptions, come from one node. */
function NodeSettings({ node, isForAll }: { readonly node: string; readonly isForAll: boolean }) {
  const path = ["brokers", node, "configs"];
  const loaded = useData(async (signal) => {
    const settings = await apiList(path, (page: Responses.ConfigPage) => page.configs, { signal });
    return isForAll ? settings.filter(({ readOnly }) => !readOnly).map(withoutOwnValue) : settings;
  }, [node, isForAll]);
  const scope = {
    ...isForAll ? { path: ["cluster", "configs"], source: "dynamic-default-broker" } : { path, source: "dynamic-broker" },
    mayChange: may("alter-configs", "cluster"),
  };
  return (
    <>
      <p class="muted">
        {isForAll
          ? `Settings that can change while the cluster runs. They apply to all nodes without a value of their own. Values at start are those of node ${node}.`
          : "Settings that need a restart are changed by flag, environment variable or file."}
      </p>
      <Await loaded={loaded}>{(settings) => <SettingList settings={settings} scope={scope} />}</Await>
    </>
  );
}

function withoutOwnValue(setting: Setting): Setting {
  if (setting.source !== "dynamic-broker") return setting;
  const synonyms = setting.synonyms.filter(({ source }) => source !== "dynamic-broker");
  const { value = null, source = "default" } = synonyms.find(({ name }) => name === setting.name) ?? {};
  return { ...setting, value, source, synonyms };
}
