/** Reads the server-sent events of the HTTP API. */

export interface ServerEvent {
  readonly type: string;
  readonly id: string;
  // deno-lint-ignore no-explicit-any -- each stream has another shape
  readonly data: any;
}

/** Yields the events of a response. Closes the connection when the caller stops. */
export async function* eventsOf({ body }: Response): AsyncGenerator<ServerEvent, void> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of body!) {
    const blocks = (rest + decoder.decode(chunk, { stream: true })).split("\n\n");
    rest = blocks.pop()!;
    for (const block of blocks) {
      const { event = "message", id = "", data } = Object.fromEntries(block.split("\n").map((line) => line.split(/: (.*)/s, 2)));
      if (data !== undefined) yield { type: event, id, data: JSON.parse(data) };
    }
  }
}

/** Returns the JSON of a response, or the data of its first event. */
export async function bodyOf(response: Response): Promise<unknown> {
  if (response.headers.get("content-type") !== "text/event-stream") return await response.json();
  for await (const { data } of eventsOf(response)) return data;
  throw new Error("The stream has ended without an event");
}
