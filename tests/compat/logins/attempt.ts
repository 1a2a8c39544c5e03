/**
 * The input of the client programs in this folder. Each reads a JSON list of attempts, makes all at the same time, and prints a JSON list of
 * outcomes. An attempt logs in, writes the name of its topic to this topic, and reads it in a group of the same name. The outcome is
 * "read NAME", or the client's error.
 */
import type { Mechanism } from "../../../scripts/compatibility_page.ts";

export interface Attempt {
  readonly bootstrap: string;
  readonly mechanism: Mechanism;
  /** For OAUTHBEARER: the client id and secret for `tokenUrl`. */
  readonly user: string;
  readonly password: string;
  readonly tokenUrl: string;
  /** A token from `tokenUrl`, for clients that cannot request one. */
  readonly token: string;
  /** PEM file with the authority of the broker. */
  readonly authority: string;
  /** PEM file with the client's key and certificate, or empty. */
  readonly identity: string;
  readonly topic: string;
  /** A further step with another outcome. Only for Java. */
  readonly step?: "reauthenticate" | "flood";
}
