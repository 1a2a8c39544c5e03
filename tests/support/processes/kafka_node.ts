/** Prepares nodes of Apache Kafka 4.4.0, with its default settings except for the number of replicas of internal topics. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { javaTools } from "./install.ts";
import { mustRun } from "./process.ts";
import { JAVA } from "./java.ts";

export interface KafkaNode {
  readonly id: number;
  /** Folder for the settings and the data. */
  readonly directory: string;
  readonly port: number;
  /** Ids and controller ports of all nodes of the cluster. */
  readonly controllers: readonly { readonly id: number; readonly port: number }[];
  /** Size of the Java heap, for example "1g". */
  readonly heap: string;
  /** Further lines of server.properties. They override the others. */
  readonly settings?: readonly string[];
}

export const READY = /Kafka Server started/;

/** Formats the data directory. Returns the command that starts the node, which prints `READY` when it serves clients. */
export async function prepareKafka({ id, directory, port, controllers, heap, settings = [] }: KafkaNode): Promise<readonly string[]> {
  const classPath = await javaTools();
  const properties = join(directory, "server.properties");
  const controllerPort = controllers.find((controller) => controller.id === id)!.port;
  const replicas = controllers.length;
  await writeFile(
    properties,
    [
      "process.roles=broker,controller",
      `node.id=${id}`,
      `controller.quorum.voters=${controllers.map((controller) => `${controller.id}@127.0.0.1:${controller.port}`).join()}`,
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      `advertised.listeners=PLAINTEXT://127.0.0.1:${port}`,
      "controller.listener.names=CONTROLLER",
      "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
      `log.dirs=${join(directory, "data")}`,
      `offsets.topic.replication.factor=${replicas}`,
      `transaction.state.log.replication.factor=${replicas}`,
      `transaction.state.log.min.isr=1`,
      `share.coordinator.state.topic.replication.factor=${replicas}`,
      `share.coordinator.state.topic.min.isr=1`,
      "group.initial.rebalance.delay.ms=0",
      // Kafka's default. The differential test sets it in Barnabas, and compares the sources of all settings.
      "max.connection.creation.rate=2147483647",
      ...settings,
    ].join("\n"),
  );
  // By default log4j logs only errors, so the "ready" message would be missing.
  const logging = join(directory, "log4j2.properties");
  await writeFile(
    logging,
    [
      "appender.out.type=Console",
      "appender.out.name=out",
      "rootLogger.level=error",
      "rootLogger.appenderRef.out.ref=out",
      "logger.started.name=kafka.server.KafkaRaftServer",
      "logger.started.level=info",
      "",
    ].join("\n"),
  );
  await mustRun([
    ...JAVA,
    "-cp",
    classPath,
    "kafka.tools.StorageTool",
    "format",
    "-t",
    "MkU3OEVBNTcwNTJENDM2Qg",
    "-c",
    properties,
  ]);
  const memory = [
    "-server",
    `-Xms${heap}`,
    `-Xmx${heap}`,
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
  ];
  // A benchmark needs the optimizing compiler. In a test, it only takes processor time.
  const jit = process.env.NODE_ENV === "test" ? ["-XX:TieredStopAtLevel=1"] : [];
  return ["java", ...memory, ...jit, `-Dlog4j2.configurationFile=${logging}`, "-cp", classPath, "kafka.Kafka", properties];
}
