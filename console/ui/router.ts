/** Keeps the state of the views in the hash of the URL: `#/topics/orders?tab=settings`. */
import { signal } from "@preact/signals";

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

export interface Route {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

export const route = signal(parse(location.hash));
addEventListener("hashchange", () => route.value = parse(location.hash));

/** Returns the link to a view. */
export const href = (path: readonly (string | number)[], query: Query = {}): string => `#/${encodePath(path)}${queryText(query)}`;

/** Opens a view. @param link a result of `href`. */
export function navigate(link: string): void {
  location.hash = link;
}

/** Returns a parameter of the current URL, or an empty string. A component that calls it renders again when the URL changes. */
export const param = (name: string): string => route.value.query.get(name) ?? "";

/** Returns the link to the current view with other parameters. Null or an empty string removes a parameter. */
export const hrefWith = (changes: Query): string => href(route.value.path, { ...Object.fromEntries(route.value.query), ...changes });

/** Changes parameters of the current URL without a new entry in the browser's history. */
export function setParams(changes: Query): void {
  history.replaceState(null, "", hrefWith(changes));
  route.value = parse(location.hash);
}

/** Returns `?a=1&b=2`. Omits null, undefined and empty values. */
export function queryText(query: Query): string {
  const pairs = Object.entries(query).flatMap(([name, value]) => (value ?? "") === "" ? [] : [[name, String(value)]]);
  return pairs.length === 0 ? "" : `?${new URLSearchParams(pairs)}`;
}

export const encodePath = (path: readonly (string | number)[]): string =>
  path.map((segment) => encodeURIComponent(String(segment).toWellFormed())).join("/");

function parse(hash: string): Route {
  const [, path = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash)!;
  return { path: path === "" ? [] : path.split("/").map(decode), query: new URLSearchParams(query) };
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    // A user has typed a single percent sign.
    return segment;
  }
}
