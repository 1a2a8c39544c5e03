import { describe, expect, test } from "bun:test";
import { type Metric, METRICS } from "../../../lib/telemetry/contract.ts";

interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title: string;
  readonly gridPos: { readonly x: number; readonly y: number; readonly w: number; readonly h: number };
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
}

interface Dashboard {
  readonly uid: string;
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: unknown }[] };
  readonly panels: readonly Panel[];
}

const file = new URL("../../../deploy/grafana/barnabas.json", import.meta.url);
const dashboard = await Bun.file(file).json() as Dashboard;
const metrics = new Map(Object.values<Metric>(METRICS).map((metric) => [metric.name, metric]));
/** Labels that Prometheus adds to every metric. */
const FROM_SCRAPE = ["job", "instance"];

/** Returns the metrics in a PromQL expression, each with its label filters and the function that is applied to the metric. */
function uses(expr: string) {
  return [...expr.matchAll(/(?:(\w+)\()?\b((?:barnabas|process)_\w+)(\{[^}]*\})?/g)].map(([, around, name, braces = ""]) => ({
    around: around ?? "",
    name: name!,
    metric: metrics.get(name!) ?? metrics.get(name!.replace(/_(?:bucket|sum|count)$/, "")),
    labels: [...braces.matchAll(/(\w+)\s*(?:=~|!~|!=|=)/g)].map(([, label]) => label!),
  }));
}

describe("deploy/grafana/barnabas.json", () => {
  const targets = dashboard.panels.flatMap(({ title, targets = [] }) => targets.map((target) => ({ title, ...target })));

  test("has a variable for the data source", () => {
    expect(dashboard.uid).toBe("barnabas");
    expect(dashboard.templating.list.map(({ name }) => name)).toEqual(["datasource", "job", "instance"]);
    expect(new Set(dashboard.panels.map(({ id }) => id)).size).toBe(dashboard.panels.length);
    expect(JSON.stringify(dashboard)).not.toContain('"uid":"prometheus"');
    expect(targets.length).toBeGreaterThan(40);
  });

  test("queries only declared metrics and labels", () => {
    for (const { title, expr } of targets) {
      const found = uses(expr);
      expect([title, found.length > 0]).toEqual([title, true]);
      for (const { name, metric, labels } of found) {
        expect([title, name, metric !== undefined]).toEqual([title, name, true]);
        for (const label of labels) expect([...FROM_SCRAPE, "le", ...metric!.labels]).toContain(label);
        // A Prometheus server can contain several nodes and other programs, so each query must filter by the selected node.
        expect(labels).toContain("instance");
      }
    }
  });

  test("groups only by existing labels", () => {
    for (const { title, expr, legendFormat } of targets) {
      const have = new Set([...FROM_SCRAPE, "le", ...uses(expr).flatMap(({ metric }) => metric!.labels)]);
      const asked = [
        ...[...expr.matchAll(/\bby \(([^)]*)\)/g)].flatMap(([, list]) => list!.split(",").map((label) => label.trim())),
        ...[...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label!),
      ];
      expect([title, asked.filter((label) => !have.has(label))]).toEqual([title, []]);
    }
  });

  test("applies rate() only to counters and histograms", () => {
    for (const { title, expr } of targets) {
      for (const { around, name, metric } of uses(expr)) {
        const counts = metric!.type !== "gauge";
        expect([title, name, ["rate", "increase", "irate"].includes(around)]).toEqual([title, name, counts]);
      }
    }
  });

  test("has no overlapping panels", () => {
    const taken = new Set<string>();
    for (const { title, gridPos: { x, y, w, h } } of dashboard.panels) {
      expect(x + w).toBeLessThanOrEqual(24);
      for (let column = x; column < x + w; column++) {
        for (let line = y; line < y + h; line++) {
          expect([title, taken.has(`${column},${line}`)]).toEqual([title, false]);
          taken.add(`${column},${line}`);
        }
      }
    }
  });
});
