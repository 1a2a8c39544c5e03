/** The features of Confluent's registry that can be in a copy of `_schemas`, and that Barnabas lacks. docs/develop/schemas.md lists them. */
import { ruleSetIn, rulesOf } from "./data_contract.ts";
import { type Fields, parseObject } from "./json.ts";
import { hasEncryptedProperties, IDLE_SETTINGS } from "./records.ts";

const ENCRYPTING_RULES = ["ENCRYPT", "ENCRYPT_PAYLOAD"];

/**
 * Returns a clause that says which part of a record has no effect here, and what to do, or null.
 * @throws {Error} only if `decodeRegistryRecord` throws too.
 */
export function unsupportedFeatureOf(keyBytes: Uint8Array | null, valueBytes: Uint8Array | null): string | null {
  if (keyBytes === null || !valueBytes?.length) return null;
  const value = parseObject(valueBytes);
  switch (parseObject(keyBytes).keytype) {
    case "SCHEMA":
      return hasEncryptedProperties(value)
        ? "only Confluent's registry can decrypt its sensitive properties, so they are missing: register a version that has them"
        : encryptingRuleIn(value.ruleSet);
    case "CONFIG":
      return unsupportedSettingIn(value) ?? encryptingRuleIn(value.defaultRuleSet) ?? encryptingRuleIn(value.overrideRuleSet);
    case "ASSOC":
      return "Barnabas has no associations of topics and subjects: set the subject name strategy of the clients";
    default:
      return null;
  }
}

function encryptingRuleIn(ruleSet: unknown): string | null {
  const rule = rulesOf(ruleSetIn(ruleSet)).find(({ type = "", disabled }) => !disabled && ENCRYPTING_RULES.includes(type));
  return rule
    ? `its rule "${rule.name}" needs the registry of encryption keys, which Barnabas lacks: keep its clients on the source`
    : null;
}

function unsupportedSettingIn(config: Fields): string | null {
  const [name] = Object.entries(IDLE_SETTINGS).find(([name, idle]) => (config[name] ?? idle) !== idle) ?? [];
  return name ? `its setting "${name}" has no effect in Barnabas: check that new versions do not depend on it` : null;
}
