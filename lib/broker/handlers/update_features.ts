/**
 * UpdateFeatures, versions 0-2 (KIP-584): changes feature levels. If one change is invalid, the whole request is refused. To lower a level,
 * the request must explicitly allow a downgrade. `barnabas.version` only rises, and only if all nodes support the new level.
 */
import { errorCode, UpdateFeatures, type UpdateFeaturesRequest, type UpdateFeaturesResponse } from "../../protocol/mod.ts";
import { FEATURE_LEVELS, featureLevels, type Result, VERSION_FEATURE } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const UPGRADE = 1;
const KNOWN_UPGRADE_TYPES: readonly number[] = [UPGRADE, 2, 3];

type Update = UpdateFeaturesRequest["featureUpdates"][number];

export const updateFeatures = handler<UpdateFeaturesRequest, UpdateFeaturesResponse>({
  api: UpdateFeatures,
  access: onCluster("alter"),
  budgetMs: ({ timeoutMs }) => timeoutMs,

  async handle({ featureUpdates, validateOnly }, context) {
    const { controller } = context.services;
    const raise = ({ maxVersionLevel }: Update, isDryRun: boolean) =>
      controller.versions.raise(maxVersionLevel, isDryRun, context.deadline);
    for (const update of featureUpdates) {
      const why = whyInvalid(update, context) ?? (update.feature === VERSION_FEATURE ? messageOf(await raise(update, true)) : null);
      if (why !== null) return refusal(update, why);
    }
    for (const update of validateOnly ? [] : featureUpdates) {
      if (update.feature !== VERSION_FEATURE) await controller.setFeature(update.feature, update.maxVersionLevel, context.deadline);
      else {
        const why = messageOf(await raise(update, false));
        if (why !== null) return refusal(update, why);
      }
    }
    const results = featureUpdates.map(({ feature }) => ({ feature, errorCode: 0, errorMessage: null }));
    return { errorCode: 0, errorMessage: null, results: context.apiVersion < 2 ? results : [] };
  },

  refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, results: [] }),
});

const messageOf = (row: Result<null>): string | null => row.ok ? null : row.message;

function refusal({ feature, maxVersionLevel }: Update, why: string): UpdateFeaturesResponse {
  const message = "The update failed for all features since the following feature had an error: " +
    `Invalid update version ${maxVersionLevel} for feature ${feature}. ${why}`;
  return { errorCode: errorCode("INVALID_UPDATE_VERSION"), errorMessage: message, results: [] };
}

function whyInvalid({ feature, maxVersionLevel, upgradeType, allowDowngrade }: Update, { services }: RequestContext): string | null {
  if (!KNOWN_UPGRADE_TYPES.includes(upgradeType)) return "The controller does not support the given upgrade type.";
  if (maxVersionLevel < 0) return "A feature version cannot be less than 0.";
  if (feature === VERSION_FEATURE) return null;
  const levelMax = FEATURE_LEVELS.get(feature);
  if (levelMax === undefined) {
    return maxVersionLevel === 0 ? `Feature ${feature} not found.` : `Local controller ${services.nodeId} does not support this feature.`;
  }
  if (maxVersionLevel > levelMax) return `Local controller ${services.nodeId} only supports versions 0-${levelMax}`;
  if (upgradeType === UPGRADE && !allowDowngrade && maxVersionLevel < featureLevels(services.controller.image).get(feature)!) {
    return `Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.`;
  }
  return null;
}
