/** The records that the clients exchange: an order in each format, with a reference to the schema of its customer. */
import type { SchemaType } from "../../../lib/formats/mod.ts";

export const PROTO_FILES = {
  "customer.proto": 'syntax = "proto3"; package shop; message Customer { string name = 1; }',
  "order.proto": `syntax = "proto3"; package shop; import "customer.proto";
    message Order { int32 id = 1; repeated string tags = 2; Customer customer = 3; }
    message Archive { message Entry { Customer customer = 1; sint32 id = 2; repeated string tags = 3; } }`,
};

interface Format {
  readonly type: SchemaType;
  readonly schema: string;
  readonly referenceName: string;
  readonly referenced: string;
  readonly messageName?: string;
  /** Position of the message type in its file. */
  readonly indexes?: readonly number[];
}

const avro = (name: string, fields: object) =>
  JSON.stringify({ type: "record", namespace: "shop", name, fields: Object.entries(fields).map(([name, type]) => ({ name, type })) });
const json = (title: string, properties: object) =>
  JSON.stringify({ $id: `https://shop.example/${title}`, title, type: "object", properties, required: Object.keys(properties) });
const CUSTOMER_URL = "https://shop.example/Customer";
const PROTOBUF = {
  type: "PROTOBUF",
  schema: PROTO_FILES["order.proto"],
  referenceName: "customer.proto",
  referenced: PROTO_FILES["customer.proto"],
} as const;

const FORMATS: Readonly<Record<string, Format>> = {
  avro: {
    type: "AVRO",
    schema: avro("Order", { id: "long", tags: { type: "array", items: "string" }, customer: "shop.Customer" }),
    referenceName: "shop.Customer",
    referenced: avro("Customer", { name: "string" }),
  },
  json: {
    type: "JSON",
    schema: json("Order", { id: { type: "integer" }, tags: { type: "array" }, customer: { $ref: CUSTOMER_URL } }),
    referenceName: CUSTOMER_URL,
    referenced: json("Customer", { name: { type: "string" } }),
  },
  protobuf: { ...PROTOBUF, messageName: "shop.Order", indexes: [0] },
  nested: { ...PROTOBUF, messageName: "shop.Archive.Entry", indexes: [1, 0] },
};

export const CLIENTS = ["python", "confluent_js", "kafkajs", "franz_go", "barnabas"] as const;
export type Client = typeof CLIENTS[number];

/** With `inHeader`, a header has the GUID of the schema. The serializers get `key` as the topic, so each record has its own subject. */
export const RECORDS = CLIENTS.flatMap((writer) =>
  Object.entries(FORMATS).filter(([format]) => writer !== "kafkajs" || format !== "nested").flatMap(([format, fields]) =>
    (writer === "kafkajs" || writer === "barnabas" ? [false] : [false, true]).map((inHeader) => {
      const key = `${writer}-${format}-${inHeader ? "guid" : "id"}`;
      return { ...fields, writer, format, inHeader, key, value: { id: -300, tags: [key, ""], customer: { name: "Zoë 🍎" } } };
    })
  )
);
export type Order = typeof RECORDS[number];
