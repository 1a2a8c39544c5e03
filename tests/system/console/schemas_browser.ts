/** Subjects, and records with a schema. */
import { expect, test } from "bun:test";
import { ID, OPTIONAL_NOTE, record, startRegistry } from "../../support/registry/support.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { checkView, click, consoleUrl, open, openConsole, sharedCluster, submit } from "../../support/console/support.ts";

test("a user produces Avro, edits the record, and follows its link to the changes of the schema", async () => {
  using _clock = useSteadyClock();
  await using started = await startRegistry({ admin: "127.0.0.1:0", topics: ["orders"] });
  const { broker, rest } = started;
  const references = [{ name: "Item", subject: "item", version: 1 }];
  await rest("POST /subjects/item/versions", record([ID], "Item"));
  for (const fields of [[{ ...ID, type: "int" }], [ID, OPTIONAL_NOTE]]) {
    await rest("POST /subjects/orders-value/versions", { ...record([{ name: "item", type: "Item" }, ...fields]), references });
  }
  await using page = await openConsole(`http://127.0.0.1:${broker.adminAddress!.port}/#/topics/orders/records`);
  const value = page.getByRole("textbox", { name: "Value", exact: true });
  const json = '{"item":{"id":1},"id":9007199254740993,"note":"first"}';
  await click(page, "Produce");
  await page.getByText("encoded with version 2 of orders-value").waitFor();
  await value.fill('{"id": 1}');
  await click(page, "Send");
  await page.getByRole("alert").getByText("Cannot encode the value").waitFor();
  await checkView(page, "schema-produce");
  await value.fill(json);
  await submit(page, "Send");

  await page.getByText(json).click();
  await page.getByText('"id": 9007199254740993').waitFor();
  await checkView(page, "schema-record");
  await click(page, "Send again");
  expect(await value.inputValue()).toStartWith("000000000302");
  await page.getByLabel("Value format").selectOption("Schema");
  await page.getByText("Enter JSON").waitFor();
  await value.fill((await value.inputValue()).replace("first", "second"));
  await submit(page, "Send");
  await page.getByRole("cell", { name: "second", exact: true }).click();
  await page.getByText("Offset 1 of partition 0").waitFor();
  await page.getByText('"id": 9007199254740993').waitFor();

  await page.getByRole("link", { name: "orders-value" }).click();
  await page.getByLabel("Compare with").selectOption("Version 1");
  expect(await page.locator("del").textContent()).toMatch(/^- +"type": "int"\n$/);
  expect(await page.locator("ins").textContent()).toContain('"name": "note"');
  await checkView(page, "subject");
  await page.getByRole("link", { name: "item" }).click();
  await page.getByRole("heading", { name: "Avro, id 1" }).waitFor();
  await page.getByRole("main").getByRole("link", { name: "Schemas" }).click();
  await page.getByRole("row", { name: "orders-value Avro BACKWARD 2 3" }).waitFor();
  await checkView(page, "subjects");
});

test("the console says how to turn the registry on", async () => {
  await using page = await openConsole(consoleUrl(await sharedCluster()));
  await open(page, "Schemas");
  await page.getByText("barnabas serve --schema-registry").waitFor();
  await checkView(page, "schemas-off");
});

test("a user registers a schema with a reference, learns why a change is incompatible, and corrects it", async () => {
  await using started = await startRegistry({ admin: "127.0.0.1:0" });
  await started.rest("POST /subjects/item/versions", {
    schemaType: "PROTOBUF",
    schema: 'syntax = "proto3"; message Item { int64 id = 1; }',
  });
  await using page = await openConsole(`http://127.0.0.1:${started.broker.adminAddress!.port}/#/schemas`);
  const check = async (fields: string, result: string | RegExp) => {
    await page.getByRole("textbox", { name: "Schema", exact: true }).fill(
      `syntax = "proto3";\nimport "item.proto";\nmessage Order { Item item = 1; ${fields} }`,
    );
    await click(page, "Check compatibility");
    await page.getByRole("dialog").locator(".notice", { hasText: result }).waitFor();
  };
  await click(page, "Register schema");
  await page.getByLabel("Subject", { exact: true }).fill("orders-value");
  await page.getByLabel("Format").selectOption("Protobuf");
  await check("int64 total = 2;", "Invalid schema");
  await click(page, "Add reference");
  await page.getByLabel("Name in the schema").fill("item.proto");
  await page.getByLabel("Referenced subject").fill("item");
  await check("int64 total = 2;", "The subject is new");
  await submit(page, "Register");

  await click(page, "New version");
  await check("int64 total = 2;", "Compatible.");
  await check("string total = 2;", /BACKWARD.*total/);
  await checkView(page, "register");
  await check("int64 total = 2; string note = 3;", "Compatible.");
  expect(await started.rest("GET /subjects/orders-value/versions")).toEqual([1]);
  await submit(page, "Register");
  await page.getByRole("heading", { name: "Protobuf, id 3" }).waitFor();
});
