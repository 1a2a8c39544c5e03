/** Runs the NestJS example of docs/develop/kafkajs.md in a project that has NestJS. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Ended, root, run } from "./consumer.ts";

export const NEST_PACKAGES = ["@nestjs/common@12.7.2", "@nestjs/core@12.7.0", "reflect-metadata@0.2.2", "rxjs@7.8.2"];

const MAIN = `import "reflect-metadata";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Broker } from "barnabas";

const broker = await Broker.start({ storage: "memory", topics: ["orders"] });
process.env.BROKER = broker.bootstrapServers;
const { Orders } = await import("./orders.ts");
class App {}
Module({ providers: [Orders] })(App);

const { log } = console;
const isRead = new Promise((resolve) => console.log = (text) => resolve(log(text)));
const app = await NestFactory.createApplicationContext(App, { logger: false });
await app.get(Orders).place("ann", ["tea"]);
await isRead;
await app.close();
await broker.close();
`;

/** Sends and reads one order. The process must then end by itself. */
export async function runNestExample(project: string): Promise<Ended> {
  const folder = join(project, "nest");
  const [, example] = /^```ts nest\n([\s\S]*?)^```$/m.exec(await Bun.file(join(root, "docs/develop/kafkajs.md")).text())!;
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, "orders.ts"), example!.replace('"127.0.0.1:9092"', "process.env.BROKER!"));
  await writeFile(join(folder, "main.ts"), MAIN);
  await writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions: { experimentalDecorators: true } }));
  const ended = await run(folder, "bun", "main.ts");
  return ended.text === "order at offset 0\n" ? ended : { code: 1, text: ended.text };
}
