/** Planted bugs in the connections between nodes. */
import type { PlantedBug } from "./types.ts";

const PEER = "lib/controller/quorum/raft_peer.ts";
const SOCKET = "lib/peers/framed_socket.ts";
const SNAPSHOTS = "lib/controller/quorum/snapshot_transfer.ts";
const suite = "peers";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "the kind of Raft entries is not sent",
    suite,
    file: "lib/controller/quorum/raft_codec.ts",
    line: "kind: ENTRY_KINDS.indexOf(kind)",
    wrong: "kind: Math.min(1, ENTRY_KINDS.length, kind.length)",
    seedsMax: 50,
  },
  {
    name: "a message that was sent in part is sent again from its start",
    suite,
    file: "lib/io/chunk_queue.ts",
    line: "this.#sent === 0 ? chunks[this.#head]! : chunks[this.#head]!.subarray(this.#sent)",
    wrong: "chunks[this.#head]!",
  },
  {
    name: "a connection without any data is never closed",
    suite,
    file: SOCKET,
    line: "      if (this.wasSilent) return this.close(`no data for ${missed * everyMs} ms`);\n",
    wrong: "",
  },
  {
    name: "an old connection stays open beside its replacement",
    suite,
    file: "lib/peers/listener.ts",
    line: '    known?.socket.close("replaced by a newer connection");\n',
    wrong: "",
  },
  {
    name: "messages that waited for a connection are not sent",
    suite,
    file: PEER,
    line: "      onOpen: () => this.#sendQueued(),\n",
    wrong: "      onOpen: () => {},\n",
  },
  {
    name: "an interrupted snapshot is never continued",
    suite,
    file: SNAPSHOTS,
    line: "  interrupted(): void {\n    this.#waitsFor = null;\n",
    wrong: "  interrupted(): void {\n",
  },
];
