/** A plot of values over time. The legend shows the values under the pointer, or the latest ones. */
import "uplot/dist/uPlot.min.css";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { formatTime, timeToInput, zoneName } from "./format.ts";
import { isDark, zone } from "./preferences.ts";

const COLORS = 5;
const MINUTE_MS = 60_000;

/** Distances between the lines of the grid, so that their labels are round in the unit that `format` shows. */
const GRID_STEPS = {
  count: undefined,
  bytes: [0, 1, 2, 3, 4, 5].flatMap((power) => [1, 2, 5, 10, 20, 50, 100, 256, 512].map((step) => step * 1024 ** power)),
  ms: [
    ...[0.1, 1, 10, 100, 1_000].flatMap((unit) => [unit, 2 * unit, 5 * unit]),
    ...[1 / 6, 0.5, 1, 2, 5, 10, 30, 60, 120, 360, 720].map((minutes) => minutes * MINUTE_MS),
    ...[1, 10, 100, 1_000, 10_000].flatMap((days) => [days, 2 * days, 5 * days]).map((days) => days * 1_440 * MINUTE_MS),
  ],
};

export interface Series {
  readonly label: string;
  /** One value for each time. Null is a gap. */
  readonly values: readonly (number | null)[];
}

interface PlotProps {
  readonly title: string;
  /** In ascending order. */
  readonly timesMs: readonly number[];
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  readonly unit?: keyof typeof GRID_STEPS;
  readonly height?: number;
}

export function Plot({ title, timesMs, series, format, unit = "count", height = 160 }: PlotProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  const data = [timesMs, ...series.map(({ values }) => values)] as unknown as uPlot.AlignedData;
  useLayoutEffect(() => {
    const element = box.current!;
    const options = { ...appearance(series.length, format, GRID_STEPS[unit]), width: element.clientWidth, height };
    const made = plot.current = new uPlot(
      { ...options, hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] } },
      data,
      element,
    );
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [series.length, isDark.value, zone.value, height]);
  useLayoutEffect(() => plot.current!.setData(data), [timesMs, series]);
  const shown = (values: Series["values"]) => (pointed === null ? values.findLast((value) => value !== null) : values[pointed]) ?? null;
  return (
    <figure class="plot card">
      <figcaption>
        <strong>{title}</strong>
        <span class="hint">{pointed === null ? zoneName() : formatTime(timesMs[pointed])}</span>
      </figcaption>
      <div ref={box} class="canvas" aria-hidden="true" style={{ height: `${height}px` }} />
      <ul class="legend">
        {series.map(({ label, values }, index) => (
          <li key={label} style={{ "--series": `var(--series-${index % COLORS})` }}>
            {label} <b>{shown(values) === null ? "–" : format(shown(values)!)}</b>
          </li>
        ))}
      </ul>
    </figure>
  );
}

function appearance(
  seriesCount: number,
  format: PlotProps["format"],
  incrs: number[] | undefined,
): Omit<uPlot.Options, "width" | "height"> {
  const color = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name);
  const axis = { stroke: color("--muted"), font: "11px system-ui, sans-serif", ticks: { show: false } };
  const clock: uPlot.Axis.Values = (_plot, times, _axis, _space, stepMs) =>
    times.map((ms) => timeToInput(ms).slice(11, stepMs < MINUTE_MS ? 19 : 16));
  return {
    ms: 1,
    legend: { show: false },
    padding: [8, 28, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "time", scales: ["x", null] } },
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
    axes: [
      { ...axis, size: 26, gap: 10, space: 70, grid: { show: false }, values: clock },
      {
        ...axis,
        ...incrs && { incrs },
        size: incrs === undefined ? 48 : 72,
        space: 24,
        grid: { stroke: color("--border"), width: 1 },
        values: (_plot, values) => values.map((value) => format(value)),
      },
    ],
    series: [
      {},
      ...Array.from({ length: seriesCount }, (_, index) => {
        const stroke = color(`--series-${index % COLORS}`);
        return {
          stroke,
          width: 1.5,
          points: { show: false, size: 4, fill: stroke, filter: isolatedPoints },
          ...seriesCount === 1 && { fill: `color-mix(in srgb, ${stroke} 10%, transparent)` },
        };
      }),
    ],
  };
}

/** Returns the indexes of the values between two gaps, which no line shows. */
function isolatedPoints(plot: uPlot, series: number): number[] {
  const isGap = (at: number) => (plot.data[series]![at] ?? null) === null;
  return Array.from(plot.data[0].keys()).filter((at) => !isGap(at) && isGap(at - 1) && isGap(at + 1));
}
