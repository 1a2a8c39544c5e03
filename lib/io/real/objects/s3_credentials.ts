/** Finds the credentials for S3: keys in the environment, or else a profile or the role of the pod, container or instance. */
import type { Machine } from "./machine.ts";
import { Refusal } from "./s3_errors.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** Credentials are renewed this long before they expire. AWS offers new ones at least five minutes before. */
const RENEW_BEFORE_MS = 240_000;
/** Credentials without an end are read again after this time, because the file of a profile can change. */
const KEEP_MS = 900_000;
/** The pause between renewals, if they fail or return credentials that expire soon. */
const RENEW_AGAIN_MS = 10_000;
const FIND_MS = 20_000;

export class CredentialSource {
  readonly #machine: Machine;
  readonly #region: string;
  readonly #trusted: { readonly ca: string } | undefined;
  #known: Credentials | null = null;
  #renewAt = 0;
  #renewal: Promise<Credentials> | null = null;

  /** @param trusted the certificate authorities of the server that turns a role into credentials, if not the usual ones. */
  constructor(machine: Machine, region: string, trusted?: { readonly ca: string }) {
    this.#trusted = trusted;
    this.#machine = machine;
    this.#region = region;
  }

  /** @throws {Refusal} */
  async get(): Promise<Credentials> {
    const { env, clock } = this.#machine;
    // Secrets that come from files often end with a line break.
    const [accessKeyId, secretAccessKey, sessionToken] = ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"]
      .map((name) => env[`AWS_${name}`]?.trim());
    if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...sessionToken ? { sessionToken } : {} };
    if (accessKeyId || secretAccessKey) throw new Refusal("EACCES", "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
    const valid = (this.#known?.expiration?.getTime() ?? Infinity) > clock.wall() ? this.#known : null;
    if (valid !== null && clock.wall() < this.#renewAt) return valid;
    this.#renewal ??= this.#renew(valid).finally(() => this.#renewal = null);
    return await this.#renewal;
  }

  /** Discards credentials that the server has refused. */
  forget(): void {
    this.#known = null;
  }

  /** @param valid is used further if the renewal fails. */
  async #renew(valid: Credentials | null): Promise<Credentials> {
    const { clock, deadlines } = this.#machine;
    const found = await deadlines.guard(deadlines.in("find credentials", FIND_MS), "AWS", this.#find()).catch((error: Error) => {
      if (valid !== null) return valid;
      // The message can contain a token, or the output of a credential process.
      const detail = (error as NodeJS.ErrnoException).code ?? error.name;
      const advice = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check AWS_PROFILE or the role of the pod or instance";
      throw new Refusal("EACCES", `found no credentials (${detail}). ${advice}`);
    });
    const dueAt = found.expiration === undefined ? clock.wall() + KEEP_MS : found.expiration.getTime() - RENEW_BEFORE_MS;
    this.#renewAt = Math.max(dueAt, clock.wall() + RENEW_AGAIN_MS);
    return this.#known = found;
  }

  /** Uses a new provider each time, because a provider would wait for its hung request for ever. */
  async #find(): Promise<Credentials> {
    const { defaultProvider } = await import("@aws-sdk/credential-provider-node");
    const requestHandler = { connectionTimeout: FIND_MS, socketTimeout: FIND_MS, httpsAgent: this.#trusted };
    return await defaultProvider({ ignoreCache: true, clientConfig: { region: this.#region, requestHandler } })();
  }
}
