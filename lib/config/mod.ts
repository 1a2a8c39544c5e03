/** Public API of `config`: declarations, parsing and validation of all settings. */
export { brokerChapters, type BrokerSettingName, brokerSettings, type BrokerValues } from "./broker_settings.ts";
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
} from "./change_loss.ts";
export { cleanupDefaults, type EffectiveSettings, effectiveSettings, lossOfSettings } from "./data_loss.ts";
export { type ConfigRow, describeConfigs, describeTopicConfigs, isDefault, noEffectIn } from "./describe.ts";
export { kafkaRows } from "./kafka_rows.ts";
export { checkGroupConfigs, limitedValue } from "./group_limits.ts";
export { resolveShareGroupConfig, type ShareGroupConfig } from "./share_group_config.ts";
export { clientMetricsSettings, groupSettings } from "./group_settings.ts";
export { explainSettings, explainUnknown, type Explanation, PRECEDENCE } from "./explain.ts";
export { unsupportedRule, unsupportedSettings } from "./unsupported_settings.ts";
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
} from "./listeners.ts";
export { type Ignored, type LoadedSettings, loadSettings, loadWithFiles, type Understood } from "./load.ts";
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
export { parseProperties } from "./properties.ts";
export { type ConfiguredValue, settingNameOf, type SettingsSource, type SettingTexts, variableOf } from "./sources.ts";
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
} from "./setting.ts";
export { duringRestore, NO_TIERING, resolveTopicConfig, type TopicConfig, topicValue, withTiering } from "./topic_config.ts";
export { localRetentionProblems, tieringDefaultProblems } from "./tiering.ts";
export { topicSettingNames, topicSettings } from "./topic_settings.ts";
export { clusterDefaults } from "./node_settings.ts";
export { type ClusterAddresses, parseCluster } from "./voters.ts";
export { hostNamesOf, httpNeedsLogin, isHttpRestricted } from "./security/http.ts";
export { faultsRefusal } from "./relations.ts";
export { RECORDS } from "./share_settings.ts";
