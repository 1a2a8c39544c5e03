/** The topics of a site. */

export const EVENTS = "events";
/** Is compacted. */
export const TABLE = "table";
/** Has `retention.bytes`. */
export const TRIMMED = "trimmed";
/** Is sometimes left out of the bucket. */
export const OPTIONAL = "optional";
/** Unclean elections may take records from this topic. */
export const FRAGILE = "fragile";

/** Has `retention.ms`. This topic and the next two exist only in runs with tiered storage. */
export const AGING = "aging";
/** Is compacted at first, and then tiered. */
export const CONVERTED = "converted";
/** Its tiering is paused, ended and begun again. */
export const SWITCHED = "switched";

/** Age of all records. It is above the default retention. */
export const AGE_MS = 8 * 86_400_000;
