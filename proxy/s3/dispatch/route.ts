/** A row of S3's route table. */
import type { Dispatch } from '../context.ts';
import type { Served } from './authorizer.ts';
import type { Declaration } from './declaration.ts';

export type Level = 'service' | 'bucket' | 'object';

interface Address {
  readonly operation: string;
  readonly method: string;
  readonly on: Level;
  /** Required query parameters, joined by `&`; `name=value` also requires the value. */
  readonly query?: string;
  readonly header?: string;
}

/** A route without `run` returns 501. The actions of IAM and STS have a table of their own. */
export type Route = Address &
  (
    | { readonly run: Dispatch; readonly declaration: Declaration | 'by action' }
    | { readonly run?: undefined; readonly declaration?: undefined }
  );

type Row = readonly [operation: string, query: string, served?: Served, header?: string];

/** The routes of one method and level. An empty query requires nothing. */
export function rows(method: string, on: Level, list: readonly Row[]): readonly Route[] {
  return list.map(([operation, query, served, header]) => ({
    operation,
    method,
    on,
    ...(query === '' ? {} : { query }),
    ...(header === undefined ? {} : { header }),
    ...served,
  }));
}
