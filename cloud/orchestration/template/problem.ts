/** What is wrong with a template, and where. */
import { Failure, isFailure, messageOf, typingHint } from '#common';
import type { Value } from './value.ts';

export type Path = readonly (string | number)[];

/** Upstream's names of what can be wrong; `failures.ts` words them. */
export type ProblemCode =
  | 'stack-validation'
  | 'template-version'
  | 'template-reference'
  | 'template-attribute'
  | 'unknown-parameter'
  | 'parameter-missing'
  | 'immutable-parameter'
  | 'dependency-circle'
  | 'request-limit'
  | 'bad-request'
  | 'template-format';

/** Kind `invalid`; its place is added by whoever knows it. */
export function problem(
  cause: string,
  code: ProblemCode = 'stack-validation',
  path?: Path,
): Failure {
  const why = shortened(cause);
  return new Failure('invalid', code, why, {
    facts: { why, ...(path === undefined ? {} : { path: pathText(path) }) },
    worded: true,
  });
}

export const badRequest = (why: string): Failure => problem(why, 'bad-request');

const messageLengthMax = 8_000;

/** Messages quote values, which may have megabytes. */
const shortened = (text: string): string =>
  text.length <= messageLengthMax
    ? text
    : `${text.slice(0, messageLengthMax / 2)} … ${text.slice(-messageLengthMax / 2)}`;

/** A limit is never taken for a mistake in the template, which some callers pass over. */
export const isLimit = (error: unknown): boolean =>
  isFailure(error) && error.code === 'request-limit';

export const pathText = (path: Path): string => path.join('.');

/** Adds the place to a problem that does not name one yet. */
export function placed(error: unknown, path: Path): unknown {
  if (!(error instanceof Failure) || error.kind !== 'invalid' || error.facts.path !== undefined)
    return error;
  const where = path.length === 0 ? '' : `${pathText(path)}: `;
  const why = `${where}${error.facts.why ?? error.message}`;
  return new Failure('invalid', error.code, why, {
    facts: { ...error.facts, why, path: pathText(path) },
    worded: true,
    cause: error,
  });
}

/** Undefined after a limit too: to find the line would cost more than is left. */
export function unlinedPlaceOf(error: unknown): Path | undefined {
  if (!isFailure(error, 'invalid') || isLimit(error)) return undefined;
  const { path, line } = error.facts;
  return typeof path === 'string' && path !== '' && line === undefined
    ? path.split('.')
    : undefined;
}

/** Adds the line of the place that a problem names. */
export function lined(error: unknown, lineOf: (path: Path) => number | undefined): unknown {
  const place = unlinedPlaceOf(error);
  const found = place && lineOf(place);
  if (found === undefined || !isFailure(error)) return error;
  const text = `${error.facts.why} (line ${found})`;
  const facts = { ...error.facts, why: text, line: found };
  return new Failure('invalid', error.code, text, { facts, worded: true, cause: error });
}

/** Begins the message with the name of the file that the problem is in. */
export const inFile = (error: Failure, file: string): Failure =>
  reworded(error, `${file}: ${error.facts.why ?? error.message}`);

/** Adds what copying from elsewhere has left in the text, if anything: it is the likely cause. */
export function hinted(error: unknown, text: Value | undefined): unknown {
  const hint = typeof text === 'string' && !isLimit(error) ? typingHint(text) : '';
  if (hint === '' || !isFailure(error, 'invalid') || error.message.endsWith(hint)) return error;
  return reworded(error, `${error.facts.why ?? error.message}${hint}`);
}

const reworded = ({ code, facts }: Failure, why: string): Failure =>
  new Failure('invalid', code, why, { facts: { path: '', ...facts, why }, worded: true });

/** What was wrong at first, without the places that were added on the way. */
export function bareOf(error: unknown): string {
  let first = error;
  while (first instanceof Failure && first.cause instanceof Failure) first = first.cause;
  return messageOf(first);
}
