/** The requests and responses of the sweep. */

export type Json = Readonly<Record<string, unknown>>;

export interface SweepResponse {
  readonly status: number;
  readonly text: string;
  readonly json: Json;
  readonly headers: Readonly<Record<string, unknown>>;
}

export interface Call {
  readonly method: string;
  readonly path: string;
  readonly token?: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A team's resource IDs, by the path segment before the ID, such as `networks`. */
export type Ids = Readonly<Record<string, string>>;
