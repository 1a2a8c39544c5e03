/** `Services.quotas` for tests that build only some of the services. */
import type { Quotas } from "../../lib/broker/mod.ts";

export const NO_QUOTAS: Pick<Quotas, "isUsed" | "revision" | "limitsOf"> = { isUsed: false, revision: 0, limitsOf: () => ({}) };
