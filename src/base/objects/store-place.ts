/** The settings that say where a store is, and how to get access to it. */

export interface StorePlace {
  /** `s3://BUCKET/PREFIX`, a `file:` URL or a path. The other settings are for S3. */
  readonly url: string;
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
  readonly credentialsFile?: string | undefined;
  readonly credentials?: (() => StoreCredentials | Promise<StoreCredentials>) | undefined;
}

/** The keys of an S3 store, as the credential providers of the AWS SDK return them. */
export interface StoreCredentials {
  /** The public name of the key. */
  readonly accessKeyId: string;
  /** Signs the requests, and is never sent. */
  readonly secretAccessKey: string;
  /** Required with temporary keys. */
  readonly sessionToken?: string | undefined;
  /** New keys are requested shortly before this time. Without it, only after a refusal. */
  readonly expiration?: Date | undefined;
}

/** The environment variables. */
export type Variables = Readonly<Record<string, string | undefined>>;
