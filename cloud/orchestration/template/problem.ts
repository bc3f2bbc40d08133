/** Template errors, with their path and line number. */
import { Failure, isFailure, messageOf, typingHint } from '#common';
import type { Value } from './value-types.ts';

export type Path = readonly (string | number)[];

/** Codes for Heat's template errors; `failures.ts` has their messages. */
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

/** A failure of kind `invalid`. A caller adds the path if it is not passed here. */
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

/** Messages quote values, which may be megabytes long. */
const shortened = (text: string): string =>
  text.length <= messageLengthMax
    ? text
    : `${text.slice(0, messageLengthMax / 2)} … ${text.slice(-messageLengthMax / 2)}`;

/** Some callers ignore template errors, but must never ignore an exceeded limit. */
export const isLimit = (error: unknown): boolean =>
  isFailure(error) && error.code === 'request-limit';

export const pathText = (path: Path): string => path.join('.');

export function withErrorPath(error: unknown, path: Path): unknown {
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

/** Undefined for an exceeded limit too, because no budget is left to find the line. */
export function pathWithoutLine(error: unknown): Path | undefined {
  if (!isFailure(error, 'invalid') || isLimit(error)) return undefined;
  const { path, line } = error.facts;
  return typeof path === 'string' && path !== '' && line === undefined
    ? path.split('.')
    : undefined;
}

export function withErrorLine(error: unknown, lineOf: (path: Path) => number | undefined): unknown {
  const location = pathWithoutLine(error);
  const line = location && lineOf(location);
  if (line === undefined || !isFailure(error)) return error;
  const text = `${error.facts.why} (line ${line})`;
  const facts = { ...error.facts, why: text, line };
  return new Failure('invalid', error.code, text, { facts, worded: true, cause: error });
}

export const inFile = (error: Failure, file: string): Failure =>
  reworded(error, `${file}: ${error.facts.why ?? error.message}`);

/** Adds a hint about copy-and-paste artifacts in the text, which are the likely cause. */
export function withTypingHint(error: unknown, text: Value | undefined): unknown {
  const hint = typeof text === 'string' && !isLimit(error) ? typingHint(text) : '';
  if (hint === '' || !isFailure(error, 'invalid') || error.message.endsWith(hint)) return error;
  return reworded(error, `${error.facts.why ?? error.message}${hint}`);
}

const reworded = ({ code, facts }: Failure, why: string): Failure =>
  new Failure('invalid', code, why, { facts: { path: '', ...facts, why }, worded: true });

export function originalMessageOf(error: unknown): string {
  let first = error;
  while (first instanceof Failure && first.cause instanceof Failure) first = first.cause;
  return messageOf(first);
}

/** Undefined after a template error, other than an exceeded limit. */
export function unlessInvalid<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (isFailure(error, 'invalid') && !isLimit(error)) return undefined;
    throw error;
  }
}
