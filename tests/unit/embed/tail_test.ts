/** Tests the parts of a tail that depend on the HTTP server of the runtime. */
import { expect, test } from "bun:test";
import { STREAMS_MAX } from "../../../lib/http/api/event_streams.ts";
import { Broker } from "../../../mod.ts";
import { eventsOf } from "../../support/events.ts";

test("one client gets half of the tails, which end when the client disconnects or the broker closes", async () => {
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["tea"] });
  const open = () => fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/topics/tea/tail?regex=^gr.*n`);
  const first = eventsOf(await open());
  await first.next();
  await broker.produce("tea", ["black", "green"]);
  expect((await first.next()).value!.data.records).toMatchObject([{ offset: 1 }]);
  const others = await Promise.all(Array.from({ length: STREAMS_MAX / 2 - 1 }, open));
  expect(await (await open()).json()).toMatchObject({ status: 503, title: "Too many streams" });
  await first.return();
  let last: Response;
  while (!(last = await open()).ok) await last.text();
  await broker.close();
  for (const response of [...others, last]) expect(await response.text()).toContain("retry:");
});
