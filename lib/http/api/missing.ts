/** Responds to unknown paths and methods. Suggests a similar path, and lists the supported methods. */
import { suggestion } from "../../base/mod.ts";
import { problem } from "../problem.ts";

const VERBS = ["get", "post", "put", "patch", "delete"];
const OTHER_PATHS = ["/v1/docs", "/v1/openapi.json"];
const NEAR_MAX = 5;

interface Known {
  readonly path: string;
  readonly segments: readonly string[];
  readonly verbs: readonly string[];
}

export class Missing {
  readonly #known: readonly Known[];

  /** @param paths existing paths with their methods. */
  constructor(paths: ReadonlyMap<string, readonly string[]>) {
    const described = [...paths].map(([path, own]) => [path, VERBS.filter((verb) => own.includes(verb))] as const);
    this.#known = [...described, ...OTHER_PATHS.map((path) => [path, ["get"]] as const)]
      .map(([path, verbs]) => ({ path, segments: path.split("/"), verbs: verbs.map((verb) => verb.toUpperCase()) }));
  }

  /** Returns status 404 for an unknown path, or 405 for a known path with an unsupported method. */
  answer(method: string, path: string): Response {
    const segments = path.split("/");
    const matches = this.#known.filter((known) =>
      known.segments.length === segments.length && overlap(known.segments, segments) === segments.length
    );
    const verbs = [...new Set(matches.flatMap((known) => known.verbs))];
    if (verbs.length > 0) {
      const allowed = (verbs.includes("GET") ? [...verbs, "HEAD"] : verbs).join(", ");
      return problem("method-not-allowed", `"${matches[0]!.path}" does not support ${method}: use ${allowed}`, {
        headers: { Allow: allowed },
      });
    }
    return problem("not-found", `There is no "${path.slice(0, 200)}": ${this.#near(path, segments)}`);
  }

  #near(path: string, segments: readonly string[]): string {
    const meant = suggestion(path, this.#known.map((known) => known.path)).replace(/^: /, "");
    if (meant !== "") return `${meant} See /v1/docs`;
    const most = Math.max(...this.#known.map((known) => overlap(known.segments, segments)));
    const near = this.#known.filter((known) => overlap(known.segments, segments) === most).slice(0, NEAR_MAX);
    return `similar paths are ${near.map((known) => known.path).join(", ")}. See /v1/docs`;
  }
}

/** Returns the number of leading path segments that match the route `pattern`. A placeholder such as `{topic}` matches any segment. */
function overlap(pattern: readonly string[], segments: readonly string[]): number {
  const matches = (part: string, segment: string) => part === segment || (part.startsWith("{") && segment !== "");
  const mismatch = pattern.findIndex((part, at) => at >= segments.length || !matches(part, segments[at]!));
  return mismatch === -1 ? pattern.length : mismatch;
}
