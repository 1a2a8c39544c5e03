/** The latest log lines of any node, newest first. */
import "./log.css";
import {
  api,
  Await,
  Badge,
  Checkbox,
  Empty,
  formatTime,
  Page,
  param,
  plural,
  type Responses,
  SearchBox,
  Select,
  setParams,
  useData,
  zoneName,
} from "../ui/mod.ts";

const FOLLOW_MS = 2_000;
const LEVELS = ["debug", "info", "warning", "error", "fatal"];

interface Line {
  /** The JSON text. */
  readonly text: string;
  readonly timeMs: number | null;
  readonly level: string;
  readonly module: string;
  readonly event: string;
  readonly details: Readonly<Record<string, unknown>>;
}

function parseLine(text: string): Line {
  try {
    const { time, level, module, event, ...details } = JSON.parse(text);
    return { text, timeMs: Date.parse(time), level, module, event, details };
  } catch {
    // The node truncates very long lines.
    return { text, timeMs: null, level: /"level":"(\w+)"/.exec(text)?.[1] ?? "info", module: "", event: text, details: {} };
  }
}

export function Log() {
  const cluster = useData((signal) => api<Responses.Cluster>("GET", ["cluster"], { signal }), []).data;
  const [node, follows] = [param("node"), param("paused") === ""];
  const loaded = useData(
    async (signal) => (await api<Responses.Logs>("GET", ["logs"], { query: { node }, signal })).lines.map(parseLine).reverse(),
    [node],
    follows ? FOLLOW_MS : null,
  );
  return (
    <Page title="Log">
      <div class="toolbar">
        <SearchBox label="Search the log" />
        <Select
          label="Level"
          value={param("level")}
          onChange={(level) => setParams({ level })}
          options={[["", "All"], ["info", "Info and above"], ["warning", "Warnings and errors"], ["error", "Errors"]]}
        />
        {cluster && cluster.brokers.length > 1 && (
          <Select
            label="Node"
            value={node || String(cluster.nodeId)}
            onChange={(node) => setParams({ node })}
            options={cluster.brokers.map(({ id }) => [String(id), `Node ${id}`])}
          />
        )}
        <Checkbox label="Follow" value={follows} onChange={(follows) => setParams({ paused: follows ? null : true })} />
      </div>
      <Await loaded={loaded}>{(lines) => <Lines lines={lines} />}</Await>
    </Page>
  );
}

function Lines({ lines }: { readonly lines: readonly Line[] }) {
  const [wanted, lowest] = [param("q").toLowerCase(), LEVELS.indexOf(param("level"))];
  const shown = lines.filter((line) => LEVELS.indexOf(line.level) >= lowest && searchable(line).includes(wanted));
  if (lines.length === 0) {
    return (
      <Empty title="No log lines">An embedded broker writes to the log of its program. Otherwise, lower the setting logging.level.</Empty>
    );
  }
  if (shown.length === 0) return <Empty title="No line matches">Try a shorter text, a lower level or another node.</Empty>;
  // Equal lines need different keys.
  const seen = new Map<string, number>();
  const keyOf = ({ text }: Line) => `${seen.set(text, (seen.get(text) ?? 0) + 1).get(text)} ${text}`;
  return (
    <>
      <p class="hint">
        {plural(shown.length, "line")}, newest first. Times are in {zoneName()}. A node keeps at most its last 1,000 lines.
      </p>
      <ol class="log" aria-label="Log lines">{shown.map((line) => <LogLine key={keyOf(line)} line={line} />)}</ol>
    </>
  );
}

const detailsText = ({ details }: Line): string =>
  Object.entries(details).map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`).join("  ");

const searchable = (line: Line): string => `${line.module} ${line.event} ${detailsText(line)}`.toLowerCase();

function LogLine({ line }: { readonly line: Line }) {
  const { timeMs, level, module, event } = line;
  return (
    <li>
      <span class="muted">{formatTime(timeMs, { withMs: true, withZone: false })}</span>
      <Badge tone={level === "warning" ? "warning" : LEVELS.indexOf(level) >= LEVELS.indexOf("error") ? "bad" : "neutral"}>{level}</Badge>
      <span class="muted">{module}</span>
      <bdi>
        {event} <span class="mono muted">{detailsText(line)}</span>
      </bdi>
    </li>
  );
}
