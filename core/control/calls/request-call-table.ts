/** The operator calls that read the request logs. */
import { Type } from 'typebox';
import type { RequestPage, RequestRates } from '#proxy';
import { flag, integer, optional, takes, text } from '#wire/operator/call-table';

export interface LoggedRefusal {
  readonly time: string;
  readonly request_id: string;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  readonly address?: string;
  /**
   * These three fields are absent if the request was refused before or after the decision on
   * access.
   */
  readonly caller?: string;
  readonly action?: string;
  readonly resource?: string;
  readonly reason: string;
}

export interface SilentMachine {
  readonly machine: string;
  readonly reason: string;
}

export interface CloudRates extends RequestRates {
  /** The requests of these machines are not counted. */
  readonly silent: readonly SilentMachine[];
}

const word = optional(text(1_024));
const count = integer(0, Number.MAX_SAFE_INTEGER);
const filter = Type.Object({
  id: word,
  key: word,
  user: word,
  project: word,
  bucket: word,
  prefix: word,
  action: word,
  address: word,
  status: word,
  refused: flag,
  slowerMs: optional(count),
  sinceMs: optional(count),
  untilMs: optional(count),
});

export const requestCallTable = {
  /** `machine` is the other member that refused the request. */
  'refusal-show': takes({ id: text(128) }).returns<LoggedRefusal & { readonly machine?: string }>(),
  /** This machine comes first. Its name is empty unless it is a member of a cluster. */
  'request-machine-list': takes({}).returns<readonly string[]>(),
  /** The machines of joined regions, each as `NAME of region REGION` or `region REGION`. */
  'request-region-list': takes({}).returns<readonly string[]>(),
  'request-list': takes({
    machine: Type.String({ maxLength: 256 }),
    stream: Type.Union([
      Type.Literal('authenticated'),
      Type.Literal('busy'),
      Type.Literal('anonymous'),
    ]),
    filter,
    isBackward: flag,
    from: optional(Type.Object({ file: count, offset: count })),
    limit: integer(1, 1_000),
  }).returns<RequestPage>(),
  'request-stats': takes({}).returns<CloudRates>(),
};
