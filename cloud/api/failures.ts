/** How a service's failures become HTTP: one table per dialect, and one fallback by kind for what comes from below. */
import { STATUS_CODES } from 'node:http';
import { type Facts, Failure, type FailureKind, isFailure } from '#common';

export interface FailureEntry {
  readonly kind: FailureKind;
  readonly status: number;
  /** The sentence the client reads. Facts are echoed only where an entry says so. */
  say(facts: Facts): string;
}

/** What the machinery itself throws. */
export type ApiCode =
  | 'unauthorized'
  | 'forbidden-action'
  | 'schema-invalid'
  | 'body-invalid'
  | 'body-too-large'
  | 'route-missing'
  | 'method-not-allowed'
  | 'page-invalid';

const detail = (facts: Facts) => String(facts.detail);

/** The machinery's failures as most services word them: a table spreads them, and replaces what its API says otherwise. */
export const usualFailures = {
  unauthorized: {
    kind: 'denied',
    status: 401,
    say: () => 'The request you have made requires authentication.',
  },
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) => `Policy doesn't allow ${facts.action} to be performed.`,
  },
  'schema-invalid': { kind: 'invalid', status: 400, say: detail },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Malformed request body: ${facts.detail}`,
  },
  'body-too-large': { kind: 'invalid', status: 413, say: () => 'Request is too large.' },
  'page-invalid': { kind: 'invalid', status: 400, say: detail },
  'route-missing': { kind: 'missing', status: 404, say: () => 'The resource could not be found.' },
  'method-not-allowed': {
    kind: 'invalid',
    status: 405,
    say: () => 'The method is not allowed for this resource.',
  },
} as const satisfies Readonly<Record<ApiCode, FailureEntry>>;

/** An entry whose sentence is written where the failure happens, and handed over as the fact `why`. */
export const stated = (kind: FailureKind, status: number): FailureEntry => ({
  kind,
  status,
  say: (facts) => String(facts.why ?? ''),
});

/** What `invalid`, `missing` and `conflict` need in a table. */
export const statedFailures = {
  invalid: stated('invalid', 400),
  missing: stated('missing', 404),
  conflict: stated('conflict', 409),
  'not-implemented': stated('invalid', 501),
} as const;

const statement = (code: 'invalid' | 'missing' | 'conflict') => (why: string) =>
  new Failure(code, code, why, { facts: { why }, worded: true });

export const invalid = statement('invalid');
export const missing = statement('missing');
export const conflict = statement('conflict');

export const invalidPage = (detail: string): Failure =>
  failureOf(usualFailures, 'page-invalid', { detail });

/** Answers that every dialect may word in its own way, and need not. */
const common = {
  'media-type-unsupported': {
    kind: 'invalid',
    status: 415,
    say: (facts) =>
      `Unsupported content type: ${facts.found ?? 'none'}; expected ${facts.expected}.`,
  },
  'version-malformed': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `API Version String ${facts.version} is of invalid format. Must be of format MajorNum.MinorNum.`,
  },
  'version-unacceptable': {
    kind: 'invalid',
    status: 406,
    say: (facts) =>
      `Version ${facts.version} is not supported by the API. Minimum is ${facts.min} and maximum is ${facts.max}.`,
  },
  'rate-limited': {
    kind: 'busy',
    status: 429,
    say: (facts) => `Too many requests. Try again in ${facts.waitS} s.`,
  },
  'limit-exceeded': stated('invalid', 400),
  overloaded: stated('busy', 503),
  'service-not-running': stated('busy', 503),
  'service-not-enabled': stated('invalid', 400),
  'over-quota': {
    kind: 'conflict',
    status: 413,
    say: (facts) =>
      `Quota exceeded for ${facts.resource}: requested ${facts.requested}, already used ${facts.used} of ${facts.limit}.`,
  },
  'idempotency-key-invalid': {
    kind: 'invalid',
    status: 400,
    say: () => 'The Idempotency-Key header must have 1 to 255 visible ASCII characters.',
  },
  'idempotency-key-reused': {
    kind: 'invalid',
    status: 422,
    say: () =>
      'This Idempotency-Key was used for a request with another body. Use a new key for a new request.',
  },
  'creation-under-way': {
    kind: 'conflict',
    status: 409,
    say: () =>
      'The first request with this Idempotency-Key is still in progress. Try again in a moment.',
  },
  'answer-lost': {
    kind: 'conflict',
    status: 409,
    say: () =>
      'The first request with this Idempotency-Key was executed, but its response was lost. Check the resource before you retry with a new key.',
  },
  'project-needed': {
    kind: 'invalid',
    status: 400,
    say: () => 'A token that is scoped to a project is needed. Authenticate with a project.',
  },
  'bad-text': {
    kind: 'invalid',
    status: 400,
    say: () => 'The request contains a NUL character. Remove it.',
  },
} as const satisfies Readonly<Record<string, FailureEntry>>;

export type CommonCode = keyof typeof common;

/** A failure that the dialect's table may word, or else the common one does. */
export function commonFailure(code: CommonCode, facts: Facts = {}, cause?: unknown): Failure {
  const entry: FailureEntry = common[code];
  return new Failure(entry.kind, code, entry.say(facts), { facts, worded: true, cause });
}

function entryOf(dialect: Dialect, code: string): FailureEntry | undefined {
  if (Object.hasOwn(dialect.failures, code)) return dialect.failures[code];
  return Object.hasOwn(common, code) ? common[code as CommonCode] : undefined;
}

/** A dialect's every code, the machinery's among them: one that is not rendered does not compile. */
export type FailureTable = Readonly<Record<string, FailureEntry>> &
  Readonly<Record<ApiCode, FailureEntry>>;

export interface Dialect {
  readonly failures: FailureTable;
  /** The error body of this service's API. */
  body(rendered: {
    status: number;
    title: string;
    message: string;
    code: string;
    /** Those of the dialect's own failures. */
    facts: Facts;
  }): unknown;
}

export interface RenderedFailure {
  readonly status: number;
  readonly message: string;
  readonly body: unknown;
}

/** A failure of a table: kind and wording come from its entry. */
export function failureOf<T extends FailureTable>(
  table: T,
  code: keyof T & string,
  facts: Facts = {},
  cause?: unknown,
): Failure {
  const entry = table[code];
  if (entry === undefined)
    throw new Failure(
      'bug',
      'unknown-code',
      'The failure code is missing from the failure table of the API. Report this as a bug',
      { facts: { code } },
    );
  return new Failure(entry.kind, code, entry.say(facts), { facts, worded: true, cause });
}

/** Makes the failures of one table by their codes. */
export const failing =
  <T extends FailureTable>(table: T) =>
  (code: keyof T & string, facts: Facts = {}, cause?: unknown): Failure =>
    failureOf(table, code, facts, cause);

const statusOfKind: Readonly<Record<FailureKind, number>> = {
  invalid: 400,
  denied: 403,
  missing: 404,
  conflict: 409,
  busy: 503,
  unreachable: 503,
  closed: 503,
  corrupt: 500,
  bug: 500,
};

const unexpected = 'An unexpected error prevented the server from fulfilling your request.';

interface Wording {
  readonly status: number;
  readonly message: string;
  readonly code: string;
  readonly facts?: Facts;
}

export function renderFailure(dialect: Dialect, error: unknown): RenderedFailure {
  const { status, message, code, facts = {} } = wordingOf(dialect, error);
  const title = STATUS_CODES[status] ?? 'Error';
  return { status, message, body: dialect.body({ status, title, message, code, facts }) };
}

function wordingOf(dialect: Dialect, error: unknown): Wording {
  if (!isFailure(error)) return { status: 500, message: unexpected, code: 'bug' };
  const entry = entryOf(dialect, error.code);
  if (entry !== undefined)
    return {
      status: entry.status,
      message: entry.say(error.facts),
      code: error.code,
      facts: error.facts,
    };
  // Not ours: a lower layer failed. Its facts are for the log, not for the client.
  const status = statusOfKind[error.kind];
  const message = status >= 500 ? (STATUS_CODES[status] ?? unexpected) : unexpectedOf(error.kind);
  return { status, message: status === 500 ? unexpected : message, code: error.code };
}

function unexpectedOf(kind: FailureKind): string {
  return `The request could not be fulfilled (${kind}). An operator can find the cause in the log by the request id.`;
}
