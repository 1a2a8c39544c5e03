/** The sizes of the batches that clients have written to this node and read from it. Replication is not included. */
export class Traffic {
  bytesIn = 0;
  recordsIn = 0;
  bytesOut = 0;
  recordsOut = 0;
  /** Null until the first `countByTopic`. Without further calls, the map would keep deleted topics for ever. */
  #byTopic: Map<string, Produced> | null = null;

  addProduced(topicId: string, bytes: number, records: number): void {
    this.bytesIn += bytes;
    this.recordsIn += records;
    const produced = this.#byTopic?.get(topicId);
    if (produced === undefined) return void this.#byTopic?.set(topicId, { bytes, records });
    produced.bytes += bytes;
    produced.records += records;
  }

  /** Returns new counters by topic id. They count until the next call. */
  countByTopic(): ReadonlyMap<string, Produced> {
    return this.#byTopic = new Map();
  }
}

interface Produced {
  bytes: number;
  records: number;
}
