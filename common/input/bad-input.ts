/**
 * The failure with which a parser refuses typed text. The caller adds the name of the option or
 * setting.
 */
import { Failure } from '../failure.ts';

/** `cause` is a clause such as "expected a number". It quotes no text that may hold a secret. */
export const badInput = (cause: string): Failure => new Failure('invalid', 'bad-input', cause);

export const isBadInput = (error: unknown): error is Failure =>
  error instanceof Failure && error.code === 'bad-input';
