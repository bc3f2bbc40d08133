/** `Failure`, the class of all expected errors, and assertions. */
import { channel } from 'node:diagnostics_channel';
import { errnoNameOf, withErrnoNames } from './errno.ts';

export const brokenInvariants = channel('pileus:invariant-broken');

/**
 * The kind determines the caller's reaction: change the request (`invalid`, `denied`, `missing`,
 * `conflict`), wait (`busy`), try elsewhere (`unreachable`), repair from another copy (`corrupt`),
 * stop (`closed`) or report (`bug`).
 */
export type FailureKind =
  | 'invalid'
  | 'denied'
  | 'missing'
  | 'conflict'
  | 'busy'
  | 'unreachable'
  | 'corrupt'
  | 'closed'
  | 'bug';

/**
 * Appended to the message as `key=value`. `said` quotes other errors, and is put in parentheses
 * instead. A boolean is a flag for code, and is left out. Never put a secret in a fact.
 */
export type Facts = Readonly<Record<string, string | number | boolean | undefined>>;

export interface FailureOptions {
  readonly facts?: Facts;
  /** The message already contains the facts, so they are not appended. */
  readonly worded?: boolean;
  readonly cause?: unknown;
}

/** `code` is a stable kebab-case name, which each protocol maps to its own error. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly kind: FailureKind;
  readonly code: string;
  readonly facts: Facts;
  // Private, so that loggers do not print the message twice.
  readonly #sentence: string;

  constructor(kind: FailureKind, code: string, message: string, options: FailureOptions = {}) {
    super(
      options.worded === true ? message : message + renderFacts(options.facts),
      options.cause === undefined ? undefined : { cause: options.cause },
    );
    this.#sentence = message;
    this.kind = kind;
    this.code = code;
    this.facts = options.facts ?? {};
  }

  /** The message without the appended facts. */
  get sentence(): string {
    return this.#sentence;
  }
}

function renderFacts(facts: Facts | undefined): string {
  if (facts === undefined) return '';
  const known = Object.entries(facts).filter(
    ([, one]) => one !== undefined && typeof one !== 'boolean',
  );
  return known
    .map(([key, value]) => (key === 'said' ? ` (${value})` : ` ${key}=${value}`))
    .join('');
}

/** Checks an invariant, also in production, where continuing could lose data. Not for input. */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (condition) return;
  const message = `Broken invariant: ${invariant}. Report this as a bug`;
  // A quorum can mask the failure of one replica, so the simulator subscribes to this.
  brokenInvariants.publish(message);
  throw new Failure('bug', 'invariant-broken', message);
}

export function isFailure(error: unknown, kind?: FailureKind): error is Failure {
  return error instanceof Failure && (kind === undefined || error.kind === kind);
}

export function messageOf(error: unknown): string {
  // A clean-up has failed after an earlier error. The wrapper's own message names neither.
  if (error instanceof SuppressedError)
    return `${messageOf(error.suppressed)}; the clean-up then failed: ${messageOf(error.error)}`;
  return error instanceof Error ? withErrnoNames(error.message) : String(error);
}

/** The error that began a failure, without those of the clean-ups after it. */
export const firstErrorOf = (error: unknown): unknown =>
  error instanceof SuppressedError ? firstErrorOf(error.suppressed) : error;

/** The system error code (`ENOSPC`, `EDQUOT` …) of an error or of one of its causes. */
export function systemCodeOf(error: unknown): string | undefined {
  let at = firstErrorOf(error);
  for (let depth = 0; at instanceof Error && depth < 8; at = firstErrorOf(at.cause), depth++) {
    const name = errnoNameOf(at);
    if (name !== undefined) return name;
  }
  return undefined;
}

/** For probes: undefined if the peer is unreachable or busy. */
export async function ifReachable<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isFailure(error, 'unreachable') || isFailure(error, 'busy')) return undefined;
    throw error;
  }
}
