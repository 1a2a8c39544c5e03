/** The syntax that several SASL mechanisms share. Source: RFC 5801 section 4. */

/** The other side sent a malformed message or a wrong proof. The message contains no secrets. */
export class SaslFailed extends Error {
  override readonly name = "SaslFailed";
}

export const toBytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** @throws {SaslFailed} */
export function toText(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new SaslFailed("the message is not valid UTF-8");
  }
}

export const escapeName = (name: string): string => name.replaceAll("=", "=3D").replaceAll(",", "=2C");

/** @throws {SaslFailed} */
export function unescapeName(name: string): string {
  if (/=(?!2C|3D)|\0/.test(name)) throw new SaslFailed('the user name has a null character, or a "=" that is not written as "=3D"');
  return name.replaceAll("=2C", ",").replaceAll("=3D", "=");
}

/** Splits a client's first message after its GS2 header. The authorization id is empty if there is none. @throws {SaslFailed} */
export function splitGs2Header(message: Uint8Array): { readonly header: string; readonly authorizationId: string; readonly rest: string } {
  const text = toText(message);
  const match = /^[ny],(?:a=([^,]*))?,/.exec(text);
  if (match === null) throw new SaslFailed('the first message does not start with "n,,". Channel binding is not supported');
  return { header: match[0], authorizationId: unescapeName(match[1] ?? ""), rest: text.slice(match[0].length) };
}
