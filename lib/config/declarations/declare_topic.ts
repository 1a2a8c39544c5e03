/** The helpers of `declare.ts` for topic settings. They also ask what a setting means for the records of a topic (decision 100). */
import * as general from "./declare.ts";
import type { Setting, SettingValue } from "./setting.ts";

interface Consequences {
  /**
   * Whether a change of the setting can delete records. Such a change needs a confirmation, whose text is in `data_loss.ts`.
   * With "even by default", a change of the broker settings in `synonyms` counts too, and brokers compare their defaults.
   */
  readonly deletes: "never" | "if set" | "even by default";
  /**
   * When a restore or a mirror gives the value to its copy of the topic. Choose "always" if the setting decides which records the topic
   * accepts or keeps. The copy then also gets an inherited value, and fails if the target refuses it.
   */
  readonly copied: "if set" | "always" | "if set, or else the target keeps its own";
}

export type TopicSetting = Setting & Consequences;

function forTopics<T extends SettingValue>(declare: general.Declare<T>) {
  return <const Name extends string, Deletes extends Consequences["deletes"]>(
    name: Name,
    value: T,
    doc: string,
    more: general.Extras<T> & Consequences & { readonly deletes: Deletes },
  ) => ({ ...declare(name, value, doc, more), deletes: more.deletes as Deletes, copied: more.copied });
}

export const flag = forTopics(general.flag);
export const text = forTopics(general.text);
export const list = forTopics(general.list);
export const int = forTopics(general.int);
export const long = forTopics(general.long);
export const double = forTopics(general.double);
export const positive = forTopics(general.positive);
export const durationMs = forTopics(general.durationMs);
export const limit = forTopics(general.limit);
