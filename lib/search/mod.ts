/**
 * Entry point of `search`, which finds records (docs/decisions/88_filters.md). `filter/mod.ts` decides whether a record matches, and
 * `records/mod.ts` reads and decodes records.
 */
import type { Feature } from "../feature.ts";
import type { RegistryServices } from "../registry/mod.ts";

export const searchFeature = (services: RegistryServices): Feature => ({
  addRoutes: async (api) => (await import("./http/mod.ts")).searchRoutes(api, services),
});
