/** The areas of the console, in the order of the navigation. */
import type { ComponentType } from "preact";
import { Settings } from "./settings/settings.tsx";
import { Topics } from "./topics/topics.tsx";
import { may } from "./ui/mod.ts";

export interface Area {
  /** First segment of the URL. The area without a segment is the start page. */
  readonly segment: string;
  readonly label: string;
  /** Receives the remaining segments of the URL. */
  readonly View: ComponentType<{ readonly path: readonly string[] }>;
  /** Returns whether the navigation offers the area. Default: always. */
  readonly isOffered?: () => boolean;
}

export const AREAS: readonly Area[] = [
  { segment: "topics", label: "Topics", View: Topics },
  { segment: "settings", label: "Settings", View: Settings, isOffered: () => may("describe-configs", "cluster") },
];
