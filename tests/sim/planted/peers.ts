/** Planted bugs in the connections between nodes. */
import type { PlantedBug } from "./types.ts";

const PEER = "lib/controller/quorum/raft_peer.ts";
const SOCKET = "lib/peers/framed_socket.ts";
const SNAPSHOTS = "lib/controller/quorum/snapshot_transfer.ts";
const tier = "peers";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "the kind of Raft entries is not sent",
    tier,
    file: "lib/controller/quorum/raft_codec.ts",
    line: "kind: ENTRY_KINDS.indexOf(kind)",
    wrong: "kind: Math.min(1, ENTRY_KINDS.length, kind.length)",
    seedsMax: 50,
  },
  {
    name: "a message that was sent in part is sent again from its start",
    tier,
    file: "lib/io/chunk_queue.ts",
    line: "this.#sent === 0 ? chunks[this.#head]! : chunks[this.#head]!.subarray(this.#sent)",
    wrong: "chunks[this.#head]!",
  },
  {
    name: "a connection without any data is never closed",
    tier,
    file: SOCKET,
    line: "      if (this.wasSilent) return this.close(`no data for ${missed * everyMs} ms`);\n",
    wrong: "",
  },
  {
    name: "an old connection stays open beside its replacement",
    tier,
    file: "lib/peers/listener.ts",
    line: '    known?.socket.close("replaced by a newer connection");\n',
    wrong: "",
  },
  {
    name: "messages that waited for a connection are not sent",
    tier,
    file: PEER,
    line: "      onOpen: () => this.#sendQueued(),\n",
    wrong: "      onOpen: () => {},\n",
  },
  {
    name: "an interrupted snapshot is never continued",
    tier,
    file: SNAPSHOTS,
    line: "  interrupted(): void {\n    this.#waitsFor = null;\n",
    wrong: "  interrupted(): void {\n",
  },
];
