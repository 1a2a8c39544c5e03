/** The only message of the mechanism PLAIN. Source: RFC 4616. */
import { SaslFailed, toBytes, toText } from "./syntax.ts";

export const encodePlain = (user: string, password: string): Uint8Array => toBytes(`\0${user}\0${password}`);

/** The authorization id is empty if there is none. @throws {SaslFailed} */
export function decodePlain(message: Uint8Array): { readonly authorizationId: string; readonly user: string; readonly password: string } {
  const [authorizationId = "", user = "", password = "", more] = toText(message).split("\0", 4);
  if (user === "" || password === "" || more !== undefined) throw new SaslFailed("the message of PLAIN needs a user name and a password");
  return { authorizationId, user, password };
}
