/// <reference lib="esnext.disposable" />

export interface StartOptions {
  /**
   * A data folder, which is kept. By default a temporary folder is removed at the stop. A cloud
   * that already runs in the folder is used as it is, and is not stopped.
   */
  readonly data?: string;
  /** The first of 20 ports. S3 has the second. By default free ports are chosen. */
  readonly portBase?: number;
  /** Buckets to create in a new data folder. */
  readonly buckets?: readonly string[];
  /** Variables of `pileus up`, such as `PILEUS_ACCESS_KEY` or any setting. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface Cloud extends AsyncDisposable {
  /** The URL of S3. */
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
  /** The options for an `S3` or `S3Client` of Amazon's SDK. */
  readonly s3: {
    readonly endpoint: string;
    readonly region: string;
    readonly forcePathStyle: boolean;
    readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  };
  /** The data folder, for the `--data` of other commands. */
  readonly data: string;
  /** Resolves when all of the cloud's processes have ended. May be called again. */
  readonly stop: () => Promise<void>;
}

/**
 * Starts a cloud with storage only, and resolves when it is ready. The cloud stops when the calling
 * process ends, even if that is killed.
 */
export function start(options?: StartOptions): Promise<Cloud>;
