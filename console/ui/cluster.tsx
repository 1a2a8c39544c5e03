/** The name and the colour of the cluster, and whether it has a majority. These need no login. */
import { computed, effect, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { apiUrl, type Responses } from "./api.ts";

const TIMEOUT_MS = 10_000;
/** The values of `cluster.color`. White text is readable on each. */
const COLORS: Readonly<Record<string, string>> = {
  blue: "#3e63dd",
  green: "#18794e",
  orange: "#b45309",
  red: "#c62a2f",
  purple: "#8347b9",
  gray: "#59616e",
};

const status = signal<Responses.ClusterStatus>({ name: "", color: "blue", hasMajority: true });
const color = computed(() => COLORS[status.value.color]!);
/** Empty if the cluster has no name. */
export const clusterName = computed(() => status.value.name);
export const hasMajority = computed(() => status.value.hasMajority);

export async function loadStatus(signal: AbortSignal): Promise<void> {
  const response = await fetch(new URL("../status", apiUrl([])), { signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]) });
  if (!response.ok) throw new Error(`Cannot load the status of the cluster: status ${response.status}`);
  status.value = await response.json() as Responses.ClusterStatus;
}

effect(() => {
  document.documentElement.style.setProperty("--cluster", color.value);
  const icon = document.querySelector<HTMLLinkElement>("link[rel=icon]")!;
  icon.href = icon.href.replace(/%23\w{6}/, encodeURIComponent(color.value));
});

/** Sets the title of the browser's tab. */
export function useTitle(title: string): void {
  const shortened = title.length > 40 ? `${title.slice(0, 12)}…${title.slice(-27)}` : title;
  const text = `${shortened} · ${clusterName.value || "Barnabas"}`;
  useEffect(() => void (document.title = text), [text]);
}

export const ClusterLabel = () => clusterName.value === "" ? null : <bdi class="cluster-label">{clusterName.value}</bdi>;
