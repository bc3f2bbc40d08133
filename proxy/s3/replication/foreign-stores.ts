/** The external replication targets. Only the operator supplies their addresses. */

export interface ForeignRequest {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** Percent-encoded, with its query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  /** Instead of `body`; `headers` give its length and MD5. */
  readonly stream?: AsyncIterable<Buffer>;
  readonly signal?: AbortSignal;
}

export interface ForeignResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer;
}

export type ForeignStore = (request: ForeignRequest) => Promise<ForeignResponse>;

export interface ForeignStores {
  /** Undefined unless the account may use this bucket of this target. */
  find(
    account: string,
    destination: { readonly target: string; readonly bucket: string },
  ): Promise<ForeignStore | undefined>;
}
