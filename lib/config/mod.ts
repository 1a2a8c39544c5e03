/** Public API of `config`: declarations, parsing and validation of all settings. */
export { brokerChapters, type BrokerSettingName, brokerSettings, type BrokerValues } from "./declarations/broker_settings.ts";
export { checkConfig, checkConfigs, hasEffect, listDefault, unknownSetting } from "./check.ts";
export { clusterIdOf } from "./cluster_id.ts";
export {
  type BrokerLayers,
  LOSS_SETTINGS,
  lossesOfChange,
  mayLose,
  type SettingsChange,
  type TopicLayer,
  UNDO_SETTING,
  type Undoable,
} from "./topics/change_loss.ts";
export { cleanupDefaults, type EffectiveSettings, effectiveSettings, lossOfSettings } from "./topics/data_loss.ts";
export { type ConfigRow, describeConfigs, describeTopicConfigs, isDefault, noEffectIn } from "./describe/describe.ts";
export { kafkaRows } from "./describe/kafka_rows.ts";
export { checkGroupConfigs, limitedValue } from "./groups/group_limits.ts";
export { resolveShareGroupConfig, type ShareGroupConfig } from "./groups/share_group_config.ts";
export { clientMetricsSettings, groupSettings } from "./declarations/group_settings.ts";
export { explainSettings, explainUnknown, type Explanation, PRECEDENCE } from "./describe/explain.ts";
export { unsupportedRule, unsupportedSettings } from "./declarations/unsupported_settings.ts";
export {
  ADMIN_LISTENER,
  adminProtocolOf,
  formatAddress,
  httpListenersOf,
  httpSchemeOf,
  isLoopback,
  isWildcard,
  type Listener,
  type ListenerAddress,
  parseAddress,
  parseListeners,
  reachProblem,
  type SecurityProtocol,
  usesSasl,
  usesTls,
} from "./addresses/listeners.ts";
export { type Ignored, type LoadedSettings, loadSettings, loadWithFiles, type Understood } from "./loading/load.ts";
export { type BrokerSettings, CONFIG_SOURCE_CODES, type ConfigSource, NodeSettings, type SourcedValue } from "./node_settings.ts";
export { STANDARD_AUTHORIZER } from "./security/acl_settings.ts";
export { arePeersAuthenticated, peerSecurityOf, peerSecurityProblems } from "./security/peers.ts";
export {
  type ClaimRules,
  hasGroups,
  loginProblems,
  type LoginRules,
  loginRulesOf,
  saslListenersOf,
  type SignOnRules,
  type TokenRules,
} from "./security/logins.ts";
export { nameMappingOf } from "./security/principal_rules.ts";
export { tlsOptionsOf, tlsSourcesOf } from "./security/tls.ts";
export { openAddresses } from "./security/open_addresses.ts";
export { SECRET_FILES } from "./security/secure.ts";
export { revealsSecret } from "./security/secrets.ts";
export { parseProperties } from "./loading/properties.ts";
export { type ConfiguredValue, settingNameOf, type SettingsSource, type SettingTexts, variableOf } from "./loading/sources.ts";
export {
  acceptedForm,
  CONFIG_TYPE_CODES,
  type ConfigType,
  formatValue,
  type Parsed,
  parseValue,
  type Setting,
  type SettingValue,
  unitOf,
} from "./declarations/setting.ts";
export { duringRestore, NO_TIERING, resolveTopicConfig, type TopicConfig, topicValue, withTiering } from "./topics/topic_config.ts";
export { localRetentionProblems, tieringDefaultProblems } from "./topics/tiering.ts";
export { topicSettingNames, topicSettings } from "./declarations/topic_settings.ts";
export { clusterDefaults } from "./node_settings.ts";
export { type ClusterAddresses, parseCluster } from "./addresses/voters.ts";
export { hostNamesOf, httpNeedsLogin, isHttpRestricted } from "./security/http.ts";
export { faultsRefusal } from "./loading/relations.ts";
export { RECORDS } from "./declarations/share_settings.ts";
