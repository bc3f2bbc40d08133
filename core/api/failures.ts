/** Maps failures to HTTP errors: by a table per service, or by kind for those of lower layers. */
import { STATUS_CODES } from 'node:http';
import { type Facts, Failure, type FailureKind, isFailure } from '#common';
import { errorSummary } from './error-summary.ts';

export interface FailureEntry {
  readonly kind: FailureKind;
  readonly status: number;
  /** The client's message. Details of the failure appear only if this includes them. */
  say(facts: Facts): string;
}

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

/** Default entries for the framework's codes; a service's table overrides those that differ. */
export const frameworkFailures = {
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

/** An entry whose message is supplied by the thrower, as `why`. */
export const entryWithMessage = (kind: FailureKind, status: number): FailureEntry => ({
  kind,
  status,
  say: (facts) => String(facts.why ?? ''),
});

/** The entries that `invalid`, `missing` and `conflict` require. */
export const genericFailures = {
  invalid: entryWithMessage('invalid', 400),
  missing: entryWithMessage('missing', 404),
  conflict: entryWithMessage('conflict', 409),
  'not-implemented': entryWithMessage('invalid', 501),
} as const;

const statement =
  (code: 'invalid' | 'missing' | 'conflict') =>
  (why: string, facts: Facts = {}) =>
    new Failure(code, code, why, { facts: { ...facts, why }, worded: true });

export const invalid = statement('invalid');
export const missing = statement('missing');
export const conflict = statement('conflict');

export const invalidPage = (detail: string): Failure =>
  failureOf(frameworkFailures, 'page-invalid', { detail });

/** Entries that a service may override, but need not. */
const common = {
  'volumes-restoring': entryWithMessage('conflict', 409),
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
  'limit-exceeded': entryWithMessage('invalid', 400),
  overloaded: entryWithMessage('busy', 503),
  'service-not-running': entryWithMessage('busy', 503),
  'service-not-enabled': entryWithMessage('invalid', 400),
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

/** A failure with a common entry, which the service's table may override. */
export function commonFailure(code: CommonCode, facts: Facts = {}, cause?: unknown): Failure {
  const entry: FailureEntry = common[code];
  return new Failure(entry.kind, code, entry.say(facts), { facts, worded: true, cause });
}

function entryOf(dialect: Dialect, code: string): FailureEntry | undefined {
  if (Object.hasOwn(dialect.failures, code)) return dialect.failures[code];
  return Object.hasOwn(common, code) ? common[code as CommonCode] : undefined;
}

/** Must include the framework's codes, so that a missing entry does not compile. */
export type FailureTable = Readonly<Record<string, FailureEntry>> &
  Readonly<Record<ApiCode, FailureEntry>>;

export interface Dialect {
  readonly failures: FailureTable;
  body(rendered: {
    status: number;
    title: string;
    message: string;
    code: string;
    /** Only for failures in the service's own table. */
    facts: Facts;
  }): unknown;
}

export interface RenderedFailure {
  readonly status: number;
  readonly message: string;
  readonly body: unknown;
  /** The value of `errorHeader`. */
  readonly summary: string;
}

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

export const failureFactory =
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
  const body = dialect.body({ status, title, message, code, facts });
  const cause = isFailure(error) ? error.cause : undefined;
  // A service that rewords a failure, such as that of a quota, keeps its code.
  const inner = isFailure(cause) && cause.code === code ? cause.facts : {};
  return { status, message, body, summary: errorSummary(code, { ...inner, ...facts }) };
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
  // A lower layer failed. Its details go to the log, not to the client.
  const status = statusOfKind[error.kind];
  const message = status >= 500 ? (STATUS_CODES[status] ?? unexpected) : unexpectedOf(error.kind);
  return { status, message: status === 500 ? unexpected : message, code: error.code };
}

function unexpectedOf(kind: FailureKind): string {
  return `The request could not be fulfilled (${kind}). An operator can find the cause in the log by the request id.`;
}
