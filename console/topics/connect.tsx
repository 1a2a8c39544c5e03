/** Shows how clients connect to the advertised addresses of the cluster. */
import {
  api,
  Await,
  Button,
  copy,
  Empty,
  hrefWith,
  isGranted,
  param,
  type Responses,
  Select,
  setParams,
  Tabs,
  useData,
} from "../ui/mod.ts";
import { CLIENTS, snippet } from "./snippets.ts";

type Listener = Responses.Broker["listeners"][number];

export function Connect() {
  const mayAsk = isGranted("describe", "cluster");
  const loaded = useData(async (signal) => {
    if (!mayAsk) return [];
    const { brokers } = await api<Responses.Cluster>("GET", ["cluster"], { signal });
    return brokers.flatMap(({ listeners }) => listeners);
  }, [mayAsk]);
  return (
    <Await loaded={loaded}>
      {(listeners) =>
        listeners.length > 0
          ? <Snippets listeners={listeners} />
          : <Empty title="The addresses are not visible to you">Ask an administrator for the settings of your client.</Empty>}
    </Await>
  );
}

function Snippets({ listeners }: { readonly listeners: readonly Listener[] }) {
  const names = [...new Set(listeners.map(({ name }) => name))];
  const { name, securityProtocol } = listeners.find(({ name }) => name === param("listener")) ?? listeners[0]!;
  const addresses = listeners.filter((one) => one.name === name).map(({ host, port }) =>
    `${host.includes(":") ? `[${host}]` : host}:${port}`
  );
  const client = CLIENTS.find((one) => one === param("client")) ?? CLIENTS[0];
  const code = snippet(client, { addresses, securityProtocol });
  return (
    <div class="stack">
      {names.length > 1 && (
        <Select
          label="Listener"
          options={names.map((one) => [one, one])}
          value={name}
          onChange={(listener) => setParams({ listener })}
        />
      )}
      <p class="addresses">
        Any Kafka client can connect to <code>{addresses.join(",")}</code>.
      </p>
      <Tabs label="Clients" tabs={CLIENTS.map((label) => ({ label, href: hrefWith({ client: label }), isCurrent: label === client }))} />
      <div class="snippet">
        <pre>{code}</pre>
        {isSecureContext && <Button onClick={() => copy(code)}>Copy</Button>}
      </div>
      {securityProtocol !== "PLAINTEXT" && (
        <p class="hint">
          {securityProtocol.startsWith("SASL") && "Replace USER and PASSWORD, and the mechanism if your cluster uses another one. "}
          {securityProtocol.endsWith("SSL") && "ca.pem is the certificate of the cluster's authority. "}
          {securityProtocol === "SSL" && "If the listener requires a client certificate, add yours. "}
          A node started with <code>--secure</code> has complete client files in its secrets directory.
        </p>
      )}
    </div>
  );
}
