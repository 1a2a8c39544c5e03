/** Schemas that several operations return. */
import { z } from "@hono/zod-openapi";
import { field, text } from "./params.ts";

export const ProblemBody = z.object({
  type: text("Link to the description of this kind of problem", "/v1/docs#problem-unknown-topic-or-partition"),
  title: text("Title of the problem", "This broker does not host the topic or partition"),
  status: field(z.int().min(400).max(599), "The HTTP status", 404),
  detail: text("What is wrong, and what to do", 'There is no topic "order": did you mean "orders"?'),
  kafkaError: field(z.string().optional(), "Kafka's name of the error, if there is one", "UNKNOWN_TOPIC_OR_PARTITION"),
  errors: field(
    z.array(
      z.object({
        in: field(z.enum(["path", "query", "header", "body"]), "Part of the request", "body"),
        path: text("The parameter's name, or a JSON pointer into the body", "/topics/0/partitions"),
        accepted: text("Accepted values", "at least 1"),
        got: field(z.string().optional(), "Rejected value, shortened; absent if the value was missing", "0"),
        span: field(
          z.object({ start: field(z.int().min(0), "First index", 6), end: field(z.int().min(0), "Index after the last one", 9) })
            .optional(),
          "The wrong part of a filter, in UTF-16 code units",
          { start: 6, end: 9 },
        ),
      }),
    ).optional(),
    "Invalid parameters and fields of the request",
    [{ in: "body", path: "/topics/0/partitions", accepted: "at least 1", got: "0" }],
  ),
}).openapi("Problem", { description: "An error (RFC 9457)" });
