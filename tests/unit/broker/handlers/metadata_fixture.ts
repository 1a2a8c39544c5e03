/** Calls handlers as the router does: requests and responses pass through the codecs of their version. */
import type { Handler, RequestContext } from "../../../../lib/broker/handler.ts";
import type { Services } from "../../../../lib/broker/services.ts";
import { StoppedBrokers } from "../../../../lib/broker/metadata/stopped_brokers.ts";
import { NodeSettings } from "../../../../lib/config/mod.ts";
import { followBrokerConfigs, metadataRules } from "../../../../lib/controller/mod.ts";
import { type Address, unpooled } from "../../../../lib/io/mod.ts";
import { decode, type Draft, encode, type Infer, type Message, nodeId, Reader, Writer } from "../../../../lib/protocol/mod.ts";
import { type Fixture, start } from "../../controller/fixture.ts";
import { NO_QUOTAS } from "../../../support/no_quotas.ts";
import { NO_ACLS } from "../../../support/no_acls.ts";

export interface HandlerFixture extends Fixture {
  ask<Req, Res>(handler: Handler<Req, Res>, version: number, request: unknown, listener?: string): Promise<Res>;
  /** Tests can change it. */
  readonly settings: Record<string, unknown>;
  readonly nodeSettings: NodeSettings;
  /** Calls of the advertised address check. */
  readonly advertised: readonly string[];
}

const endpoint = (listener: string, port: number) => ({ listener, host: "broker.test", port, securityProtocol: "PLAINTEXT" as const });

export async function startBroker(settings: Record<string, unknown> = {}, nodeSettings = new NodeSettings()): Promise<HandlerFixture> {
  const fixture = await start(undefined, { rules: metadataRules(nodeSettings) });
  const { controller, io, soon } = fixture;
  const endpoints = [endpoint("PLAINTEXT", 9092), endpoint("OUTSIDE", 19092)];
  await controller.registerBroker({ id: nodeId(1), rack: "r1", endpoints }, soon());
  followBrokerConfigs(controller, nodeId(1), nodeSettings);
  const all: Record<string, unknown> = { ...nodeSettings.values, ...settings };
  const seen: string[] = [];
  const advertisedCheck = {
    check: (listener: string, advertised: Address, peer: Address) =>
      seen.push(`${peer.host} gets ${advertised.host}:${advertised.port} from ${listener}`),
  };
  const stoppedBrokers = new StoppedBrokers(io.clock, controller);
  const services = {
    ...{ io, nodeId: nodeId(1), controller, settings: all, authorizer: NO_ACLS, quotas: NO_QUOTAS },
    ...{ nodeSettings, advertisedCheck, stoppedBrokers, pendingFailovers: null, storage: { mayHaveOfflineLogs: false } },
  } as unknown as Services;
  return {
    ...fixture,
    settings: all,
    nodeSettings,
    advertised: seen,
    async ask<Req, Res>(handler: Handler<Req, Res>, version: number, request: unknown, listener = "PLAINTEXT"): Promise<Res> {
      const context = {
        connection: {
          id: 1,
          listener,
          onlyBroker: null,
          remote: { host: "10.0.0.7", port: 50_000 },
          principal: "User:ANONYMOUS",
          groups: "",
        },
        clientId: "test",
        apiVersion: version,
        // As long as a test may take, because the largest requests need seconds of processor time.
        deadline: io.deadlines.in("test", 60_000),
        bufferRef: unpooled,
        services,
      } as unknown as RequestContext;
      const asked = pass(handler.api.request, version, request as Draft<typeof handler.api.request>);
      const reply = await handler.handle(asked as Req, context);
      return pass(handler.api.response, version, reply as Draft<typeof handler.api.response>) as Res;
    },
  };
}

/** Encodes and decodes a message in `version`. */
function pass<Read, Written>(message: Message<Read, Written>, version: number, value: Written): Infer<Message<Read, Written>> {
  const writer = new Writer();
  encode(message, version, value, writer);
  return decode(message, version, new Reader(writer.finishJoined())) as Infer<Message<Read, Written>>;
}
