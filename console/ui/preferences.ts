/** The user's choice of theme and time zone. The browser stores it. */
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
  const key = `barnabas.${name}`;
  const storage = storageOrNull();
  const preference = signal(choices.find((choice) => choice === storage?.getItem(key)) ?? choices[0]);
  effect(() => storage?.setItem(key, preference.value));
  return preference;
}

function storageOrNull(): Storage | null {
  try {
    return globalThis.localStorage;
  } catch {
    // The browser blocks site data.
    return null;
  }
}
