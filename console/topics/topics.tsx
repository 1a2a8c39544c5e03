/** The list of topics. */
import "./topics.css";
import { useMemo } from "preact/hooks";
import {
  apiList,
  Await,
  Button,
  Checkbox,
  type Column,
  Dialog,
  DialogButton,
  Empty,
  formatBytes,
  formatCount,
  href,
  Name,
  navigate,
  Page,
  param,
  plural,
  type Responses,
  SearchBox,
  setParams,
  Table,
  useData,
} from "../ui/mod.ts";
import { Connect } from "./connect.tsx";
import { CreateTopicButton } from "./create.tsx";
import { Health } from "./health.tsx";
import { isTiered, type TopicSummary } from "./model.ts";
import { TopicPage } from "./topic.tsx";
import { Welcome } from "./welcome.tsx";

const COLUMNS: readonly Column<TopicSummary>[] = [
  {
    label: "Name",
    sortBy: ({ name }) => name,
    cell: ({ name }) => (
      <a href={href(["topics", name])}>
        <Name>{name}</Name>
      </a>
    ),
  },
  {
    label: "Health",
    width: 180,
    sortBy: ({ leaderlessCount, underReplicatedCount }) => leaderlessCount > 0 ? 0 : underReplicatedCount > 0 ? 1 : 2,
    cell: (topic) => <Health topic={topic} />,
  },
  figure("Partitions", 100, "partitionCount", formatCount),
  figure("Replicas", 90, "replicationFactor", formatCount),
  figure("Records", 140, "recordCount", formatCount),
];
const LOCAL_COLUMNS = [...COLUMNS, figure("Size", 110, "sizeBytes", formatBytes)];
const TIERED_COLUMNS = [
  ...COLUMNS,
  figure("Local size", 110, "sizeBytes", formatBytes),
  figure("Total size", 110, "totalSizeBytes", formatBytes),
];

function figure(
  label: string,
  width: number,
  field: "partitionCount" | "replicationFactor" | "recordCount" | "sizeBytes" | "totalSizeBytes",
  format: (value: number | null) => string,
): Column<TopicSummary> {
  return { label, width, isNumeric: true, sortBy: (topic) => topic[field], cell: (topic) => format(topic[field]) };
}

export function Topics({ path: [name, tab] }: { readonly path: readonly string[] }) {
  return name ? <TopicPage key={name} name={name} tab={tab} /> : <TopicList />;
}

function TopicList() {
  const loaded = useData(
    (signal) => apiList(["topics"], (page: Responses.TopicPage) => page.topics, { query: { internal: true }, signal }),
    [],
  );
  const isEmpty = param("internal") === "" && loaded.data?.every(({ internal }) => internal);
  const connect = (close: () => void) => (
    <Dialog title="Connect a client" onClose={close} isWide>
      <div class="stack">
        <Connect />
        <div class="actions">
          <Button onClick={close}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
  return (
    <Page
      title="Topics"
      actions={
        <>
          {!isEmpty && <DialogButton dialog={connect}>Connect</DialogButton>}
          <CreateTopicButton />
        </>
      }
    >
      <Await loaded={loaded}>{(topics) => isEmpty ? <Welcome /> : <TopicTable topics={topics} />}</Await>
    </Page>
  );
}

function TopicTable({ topics }: { readonly topics: readonly TopicSummary[] }) {
  const [search, withInternal] = [param("q").trim().toLowerCase(), param("internal") !== ""];
  const rows = useMemo(
    () => topics.filter(({ name, internal }) => (withInternal || !internal) && name.toLowerCase().includes(search)),
    [topics, search, withInternal],
  );
  return (
    <>
      <div class="row">
        <SearchBox label="Search topics" />
        <Checkbox label="Internal topics" value={withInternal} onChange={(isOn) => setParams({ internal: isOn || null })} />
        <span class="actions muted" role="status">{plural(rows.length, "topic")}</span>
      </div>
      <Table
        label="Topics"
        rows={rows}
        columns={topics.some(isTiered) ? TIERED_COLUMNS : LOCAL_COLUMNS}
        keyOf={({ name }) => name}
        onRowClick={({ name }) => navigate(href(["topics", name]))}
        empty={<Empty title="No topic matches">Change the search, or create a topic.</Empty>}
      />
    </>
  );
}
