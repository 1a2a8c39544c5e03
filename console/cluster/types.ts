/** The response of `GET /v1/balance`. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

export type NodeLoad = Responses.Balance["nodes"][number];

export type PlannedMove = Responses.Balance["planned"][number];

export type Balance = Responses.Balance;
