/** Compares our check of certificate chains with OpenSSL's, for fixed inputs. */
import { describe } from "bun:test";
import { chains } from "./targets/chains.ts";
import { testTarget } from "./test_target.ts";

describe.skipIf(chains.skipReason !== undefined)(chains.skipReason ?? chains.name, () => testTarget(chains));
