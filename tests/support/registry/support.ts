/** A client of the registry's REST API, and small schemas. */
import { Broker, type BrokerOptions } from "../../../mod.ts";

export const REGISTRY_ON = { "schema.registry.enable": "true", "schema.registry.listener": "127.0.0.1:0" };

/** Returns the request body for an Avro record with these fields. */
export const record = (fields: readonly object[], name = "Order") => ({ schema: JSON.stringify({ type: "record", name, fields }) });
export const ID = { name: "id", type: "long" };
export const NOTE = { name: "note", type: "string" };
export const OPTIONAL_NOTE = { ...NOTE, default: "" };

/** Returns a function that sends requests such as `GET /subjects`, and returns the JSON of the response. */
export function restClient(url: string, headers: Record<string, string> = {}, ca?: string) {
  return async (request: string, body?: unknown) => {
    const [method, path] = request.split(" ") as [string, string];
    const response = await fetch(url + path, {
      method,
      headers: { "content-type": "application/vnd.schemaregistry.v1+json", ...headers },
      ...body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) },
      ...ca !== undefined && { tls: { ca } },
    });
    const json = JSON.parse(await response.text());
    if (!String(json.error_code ?? 200).startsWith(String(response.status))) throw new Error(`Unexpected status ${response.status}`);
    return json;
  };
}

export async function startRegistry(options: Partial<BrokerOptions> = {}) {
  const broker = await Broker.start({ storage: "memory", schemaRegistry: true, ...options });
  return { broker, rest: restClient(broker.schemaRegistryUrl!), [Symbol.asyncDispose]: () => broker.close() };
}

/** Returns the record of `_schemas` in which Confluent's registry stores a version. */
export const schemaRecord = (subject: string, version: number, id: number, fields: object) => ({
  key: JSON.stringify({ keytype: "SCHEMA", subject, version, magic: 1 }),
  value: JSON.stringify({ subject, version, id, deleted: false, ...fields }),
});

/** Starts a registry whose topic has the records of another one, as after a mirror. */
export async function startWith(records: readonly { key: string; value: string | null }[]) {
  const started = await startRegistry();
  await started.broker.createTopic("_schemas", { configs: { "allow.loss.of": "schemas" } });
  await started.broker.produce("_schemas", records);
  return started;
}
