/** Users, ACLs and quotas as the metadata stores them. Source: KIP-554, KIP-801, KIP-546. */
import type { Acl, ResourceType, ScramCredential, ScramMechanism } from "../../protocol/mod.ts";

export { SCRAM_MECHANISMS, type ScramCredential, type ScramMechanism } from "../../protocol/mod.ts";

/** The clients to which a quota applies. Null stands for the default of all names, and an absent field for no restriction. */
export interface QuotaEntity {
  readonly user?: string | null;
  readonly clientId?: string | null;
}

/** The index of a name is its code on disk. */
export const QUOTA_KEYS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"] as const;
export type QuotaKey = (typeof QUOTA_KEYS)[number];

/** A metadata record that sets or removes one entry. Repeating it changes nothing. */
export type AccessRecord =
  | { readonly type: "aclChanged"; readonly acl: Acl; readonly isPresent: boolean }
  | {
    readonly type: "credentialChanged";
    readonly user: string;
    readonly mechanism: ScramMechanism;
    readonly credential: ScramCredential | null;
  }
  | { readonly type: "quotaChanged"; readonly entity: QuotaEntity; readonly key: QuotaKey; readonly value: number | null }
  /** Keeps a restart from creating the first user again after that user was deleted. */
  | { readonly type: "firstUserCreated" };

export interface AccessImage {
  /** Number of applied records. An image with the same identity and revision has the same content. */
  readonly revision: number;
  acls(): Iterable<Acl>;
  /** Returns the ACLs whose pattern matches a resource, for all principals. */
  aclsOf(type: ResourceType, name: string): readonly Acl[];
  /** The credentials by user name, which has no `User:` prefix. Each user has at least one. */
  readonly users: ReadonlyMap<string, Readonly<Partial<Record<ScramMechanism, ScramCredential>>>>;
  readonly hasFirstUser: boolean;
  /** The quotas by `entityKey`. Each entity has at least one value. */
  readonly quotas: ReadonlyMap<string, { readonly entity: QuotaEntity; readonly values: Readonly<Partial<Record<QuotaKey, number>>> }>;
}

export const entityKey = ({ user, clientId }: QuotaEntity): string => JSON.stringify({ user, clientId });
