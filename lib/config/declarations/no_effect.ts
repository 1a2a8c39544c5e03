/** Reasons why Barnabas ignores certain settings, and rules for validating their values. Shared by topic settings and broker settings. */

export const SYNCED = { noEffect: "every batch is synced before it is acknowledged" };
export const UPLOADED_IN_ROUNDS = { noEffect: "all records reach the bucket within bucket.lag.ms" };
export const ASSIGNED_AT_ONCE = { noEffect: "a member of a share group gets its partitions at once" };
export const GROWING_FILES = { noEffect: "segment files grow as records are written" };
export const INDEX_SIZE = { min: 4, noEffect: "an index grows with its segment" };
export const NO_JITTER = { noEffect: "segments roll exactly when they are due" };
export const CLEAN_ELECTION = {
  noEffect: "a replica that lacks records becomes leader only with `barnabas cluster elect-leaders --lose-records`",
};

const LEVEL = { noEffect: "the broker compresses with the codec's default level" };
export const GZIP_LEVEL = { ...LEVEL, form: { accepted: "-1, or a whole number from 1 to 9", matches: /^(?:-1|[1-9])$/ } };
export const LZ4_LEVEL = { ...LEVEL, min: 1, max: 17 };
export const ZSTD_LEVEL = { ...LEVEL, min: -131_072, max: 22 };
