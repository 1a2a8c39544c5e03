/** Short messages about the result of an action. */
import { signal } from "@preact/signals";

const TOASTS_MAX = 3;
const VISIBLE_MS = 6_000;

const toasts = signal<readonly { readonly text: string; readonly tone: string }[]>([]);

export function toast(text: string, tone: "good" | "bad" = "good"): void {
  const added = { text, tone };
  toasts.value = [...toasts.value, added].slice(-TOASTS_MAX);
  setTimeout(() => toasts.value = toasts.value.filter((one) => one !== added), VISIBLE_MS);
}

export function Toasts() {
  return <div class="toasts" role="status">{toasts.value.map((one) => <div key={one} class={`toast ${one.tone}`}>{one.text}</div>)}</div>;
}
