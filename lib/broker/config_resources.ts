/** Kafka's numeric codes for config resource types. BROKER_LOGGER (8) is not supported, because log levels cannot change at runtime. */
import type { ConfigResourceType } from "../state/mod.ts";

const CODES: Readonly<Record<ConfigResourceType, number>> = { topic: 2, broker: 4, "client-metrics": 16, group: 32 };

export const resourceCode = (type: ConfigResourceType): number => CODES[type];

/** Returns the resource type for a Kafka code, or null if the code is not supported. */
export function resourceType(code: number): ConfigResourceType | null {
  return (Object.keys(CODES) as ConfigResourceType[]).find((type) => CODES[type] === code) ?? null;
}
