/**
 * Changes configs for AlterConfigs and IncrementalAlterConfigs. Returns an error for each invalid resource, and changes all others in one
 * metadata commit.
 */
import type { ConfigChange } from "../../controller/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { errorCode, type KafkaErrorName } from "../../protocol/mod.ts";
import { type ConfigOperation, refused, type Result } from "../../state/mod.ts";
import { resourceType } from "../config_resources.ts";
import { duplicates } from "../duplicates.ts";
import type { Services } from "../services.ts";

export interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
  /** Requested changes of the resource, or an error if one of them is invalid. */
  readonly operations: Result<readonly ConfigOperation[]>;
}

export interface ConfigResponse {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly resourceType: number;
  readonly resourceName: string;
}

/** Changes the configs. Returns one result per resource, in the order of `resources`. */
export async function changeConfigs(
  { controller }: Services,
  resources: readonly ConfigResource[],
  { replaceAll, validateOnly }: { readonly replaceAll: boolean; readonly validateOnly: boolean },
  deadline: Deadline,
): Promise<ConfigResponse[]> {
  const keyOf = ({ resourceType, resourceName }: ConfigResource): string => `${resourceType} ${resourceName}`;
  const repeated = duplicates(resources.map(keyOf));
  const valid = resources.map((resource) => {
    if (repeated.has(keyOf(resource))) {
      return refused("INVALID_REQUEST", `Cannot change the settings of "${resource.resourceName}": the request names it more than once`);
    }
    return toChange(resource, replaceAll);
  });
  const changes = valid.filter((row) => row.ok).map((row) => row.value);
  const rows = changes.length === 0 ? [] : await controller.changeConfigs(changes, validateOnly, deadline);
  let next = 0;
  return resources.map((resource, at) => {
    const change = valid[at]!;
    return response(resource, change.ok ? rows[next++]! : change);
  });
}

export function refusedConfigs(
  resources: readonly { readonly resourceType: number; readonly resourceName: string }[],
  error: KafkaErrorName,
  message: string,
): ConfigResponse[] {
  return resources.map((resource) => response(resource, refused(error, message)));
}

function toChange({ resourceType: code, resourceName, operations }: ConfigResource, replaceAll: boolean): Result<ConfigChange> {
  const type = resourceType(code);
  if (type === null) {
    return refused("INVALID_REQUEST", `Cannot change the settings of "${resourceName}": resource type ${code} is not supported`);
  }
  if (!operations.ok) return operations;
  return { ok: true, value: { type, name: resourceName, operations: operations.value, replaceAll } };
}

function response(
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
  row: Result<unknown>,
): ConfigResponse {
  return { errorCode: row.ok ? 0 : errorCode(row.error), errorMessage: row.ok ? null : row.message, resourceType, resourceName };
}
