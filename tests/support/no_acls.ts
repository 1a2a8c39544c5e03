/** The authorizer of a broker whose ACLs are off, for tests that build their own services. */
import { Authorizer } from "../../lib/broker/mod.ts";
import { NodeSettings } from "../../lib/config/mod.ts";
import type { Controller } from "../../lib/controller/types.ts";

export const NO_ACLS = new Authorizer({ mono: () => 0, wall: () => 0 }, {} as Controller, new NodeSettings().values);
