/** The page of one topic. */
import type { ComponentChildren } from "preact";
import { GroupList } from "../groups/list.tsx";
import { Records } from "../records/records.tsx";
import { TopicSettings } from "../settings/settings.tsx";
import { Await, Badge, href, may, Page, Tabs, useData } from "../ui/mod.ts";
import { TopicActions } from "./actions.tsx";
import { Health } from "./health.tsx";
import { loadTopic, type Topic } from "./model.ts";
import { TopicMoves } from "./moves.tsx";
import { Partitions } from "./partitions.tsx";
import { Summary } from "./summary.tsx";

interface TopicTab {
  readonly label: string;
  readonly isOffered: boolean;
  readonly view: (topic: Topic) => ComponentChildren;
}

export function TopicPage({ name, tab }: { readonly name: string; readonly tab: string | undefined }) {
  const loaded = useData((signal) => loadTopic(name, signal), [name]);
  const topic = loaded.data;
  const all: readonly TopicTab[] = [
    { label: "Records", isOffered: may("read", "topic", name), view: (topic) => <Records key={topic.topicId} topic={topic} /> },
    { label: "Partitions", isOffered: true, view: (topic) => <Partitions topic={topic} /> },
    { label: "Groups", isOffered: true, view: () => <GroupList topic={name} /> },
    { label: "Settings", isOffered: may("describe-configs", "topic", name), view: () => <TopicSettings topic={name} /> },
  ];
  const offered = all.filter(({ isOffered }) => isOffered);
  const current = offered.find(({ label }) => label.toLowerCase() === tab) ?? offered[0]!;
  const tabs = offered.map(({ label }) => ({
    label,
    href: href(["topics", name, label.toLowerCase()]),
    isCurrent: label === current.label,
  }));
  return (
    <Page
      title={name}
      parent={{ label: "Topics", href: href(["topics"]) }}
      status={topic && (
        <>
          <Health topic={topic} />
          {topic.internal && <Badge>Internal</Badge>}
        </>
      )}
      actions={topic && !topic.internal && <TopicActions topic={topic} />}
    >
      <Await loaded={loaded}>
        {(topic) => (
          <>
            <Summary topic={topic} />
            {topic.movingCount > 0 && may("describe", "cluster") && <TopicMoves topic={name} />}
            <Tabs label="Topic" tabs={tabs} />
            {current.view(topic)}
          </>
        )}
      </Await>
    </Page>
  );
}
