/** The errors of the schema registry, with the codes of Confluent's REST API. The first three digits of a code are the HTTP status. */
const CODES = {
  "invalid-request": 400,
  "not-authorized": 40301,
  "unknown-subject": 40401,
  "unknown-version": 40402,
  "unknown-schema": 40403,
  "subject-deleted": 40404,
  "subject-not-deleted": 40405,
  "version-deleted": 40406,
  "version-not-deleted": 40407,
  "no-config": 40408,
  "no-mode": 40409,
  /** Confluent sends 40901 since version 8.2, but clients such as franz-go recognize only 409. */
  "incompatible": 409,
  "invalid-schema": 42201,
  "invalid-version": 42202,
  "invalid-config": 42203,
  "invalid-mode": 42204,
  "not-permitted": 42205,
  "referenced": 42206,
  "invalid-subject": 42208,
  "too-large": 42209,
  "invalid-rules": 42210,
  "context-not-empty": 42211,
  /** A change may or may not have been stored. */
  "outcome-unknown": 50002,
  /** Nothing was changed, and a retry may succeed. */
  "unavailable": 50301,
  /** This node has too little memory for the registry. Another node may be able to answer. */
  "no-memory": 50701,
} as const;

export class RegistryError extends Error {
  override readonly name = "RegistryError";

  constructor(readonly kind: keyof typeof CODES, message: string) {
    super(message);
  }

  get code(): number {
    return CODES[this.kind];
  }
}
