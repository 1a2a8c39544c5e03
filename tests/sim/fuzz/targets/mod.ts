/** All targets, in the order in which they run. */
import type { Target } from "../target.ts";
import { batches } from "./batches.ts";
import { chains } from "./chains.ts";
import { codecs } from "./codecs.ts";
import { commands } from "./commands.ts";
import { connections } from "./connections.ts";
import { files } from "./files.ts";
import { http } from "./http.ts";
import { httpBytes } from "./http_bytes.ts";
import { logins } from "./logins.ts";
import { logs } from "./logs.ts";
import { messages } from "./messages.ts";
import { payloads } from "./payloads.ts";
import { peerHandshake } from "./peer_handshake.ts";
import { peers } from "./peers.ts";
import { replies } from "./replies.ts";
import { settings } from "./settings.ts";

export const TARGETS: readonly Target[] = [
  messages,
  payloads,
  batches,
  codecs,
  logs,
  files,
  settings,
  commands,
  replies,
  peers,
  peerHandshake,
  connections,
  logins,
  http,
  httpBytes,
  chains,
];
