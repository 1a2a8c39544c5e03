/** The user's choices, such as theme and time zone. The browser stores them. */
import { computed, effect, type Signal, signal } from "@preact/signals";

export const theme = stored("theme", ["system", "light", "dark"]);
export const zone = stored("zone", ["local", "utc"]);

const darkSystem = matchMedia("(prefers-color-scheme: dark)");
const isSystemDark = signal(darkSystem.matches);
darkSystem.addEventListener("change", () => isSystemDark.value = darkSystem.matches);

export const isDark = computed(() => theme.value === "system" ? isSystemDark.value : theme.value === "dark");
effect(() => void (document.documentElement.dataset.theme = isDark.value ? "dark" : "light"));

/** Returns a preference whose default is the first choice. */
function stored<const T extends string>(name: string, choices: readonly [T, ...T[]]): Signal<T> {
  const preference = signal(choices.find((choice) => choice === recall(name)) ?? choices[0]);
  effect(() => remember(name, preference.value));
  return preference;
}

/** Returns a stored text, or an empty string. */
export function recall(name: string): string {
  return storageOrNull()?.getItem(`barnabas.${name}`) ?? "";
}

/** Stores a text in the browser. An empty one removes the entry. */
export function remember(name: string, text: string): void {
  if (text === "") storageOrNull()?.removeItem(`barnabas.${name}`);
  else storageOrNull()?.setItem(`barnabas.${name}`, text);
}

function storageOrNull(): Storage | null {
  try {
    return globalThis.localStorage;
  } catch {
    // The browser blocks site data.
    return null;
  }
}
