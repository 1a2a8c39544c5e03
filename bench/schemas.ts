/** Measures the schema registry: `bun bench/schemas.ts [--tiny]`. Times the loading of 10,000 schemas, and the check of schema ids. */
import { Admin, Producer } from "../mod.ts";
import { ID, NOTE, record, restClient } from "../tests/support/registry/support.ts";
import { freePort } from "../tests/support/free_ports.ts";
import { startBarnabas } from "../tests/support/processes/brokers.ts";
import { loadGenerator } from "./support/librdkafka.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { BULK, compare, isTiny } from "./support/side_by_side.ts";
import { printTable } from "./support/table.ts";

const SCHEMA_COUNT = isTiny ? 100 : 10_000;
const address = `127.0.0.1:${freePort()}`;
const rest = restClient(`http://${address}`);
const schemaWithId = (id: number) => record([ID, ...Array.from({ length: 15 }, (_, at) => ({ ...NOTE, name: `note${at}` }))], `R${id}`);

if (!isTiny) await fillPageCache();
const broker = await startBarnabas(["--schema-registry-listen", address]);
try {
  await using admin = await Admin.connect({ bootstrapServers: broker.bootstrap });
  // Otherwise the node would load the schemas one by one, to check the produced records.
  await admin.createTopics([{ name: "_schemas", configs: { "allow.loss.of": "schemas" } }]);
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrap, lingerMs: 0 });
  for (let id = 1; id <= SCHEMA_COUNT; id++) {
    const name = { subject: `s${id}`, version: 1 };
    const [key, value] = [{ keytype: "SCHEMA", ...name, magic: 1 }, { ...name, id, ...schemaWithId(id) }];
    await producer.send({ topic: "_schemas", key: JSON.stringify(key), value: JSON.stringify(value) });
  }
  // The node reads the topic for the first request.
  const startedAt = performance.now();
  const { length } = await rest("GET /subjects");
  console.log(`Loaded ${length} schemas in ${(performance.now() - startedAt).toFixed(0)} ms`);

  const requireSchema = async (name: string) => {
    await rest(`POST /subjects/${name}-value/versions`, schemaWithId(1));
    const changes = [{ name: "confluent.value.schema.validation", operation: "set", value: "true" }] as const;
    const [outcome] = await admin.alterConfigs([{ resource: { type: "topic", name }, changes }]);
    if (!outcome!.ok) throw outcome!.error;
  };
  const load = await loadGenerator();
  const sides = [[broker, broker.bootstrap, requireSchema], [broker, broker.bootstrap]] as const;
  printTable("Topics with and without the check of schema ids", [
    ...await compare(load, sides, "1 KiB in bulk", BULK, 0.9),
    ...await compare(load, sides, "100 bytes in bulk", { ...BULK, bytes: 100, records: 1_000_000 }, 0.9),
  ]);
} finally {
  await broker.stop();
}
