/** Keystone's resource `options`. A null value removes an option. */
import { identityFailure } from '../failures.ts';
import { mergeExtra, parseExtra } from './fields.ts';

interface WithOptions {
  readonly id: string;
  readonly options: string;
}

export function mergeOptions(stored: string, input: object | undefined): string {
  return input === undefined ? stored : mergeExtra(stored, { ...input });
}

export const isImmutable = (row: WithOptions): boolean =>
  parseExtra(row.options).immutable === true;

/** The only allowed update of an immutable resource is clearing that option. */
export function refuseImmutable(row: WithOptions, changes: object, what: string): void {
  if (!isImmutable(row)) return;
  const options: unknown = 'options' in changes ? changes.options : undefined;
  const clearsOption =
    typeof options === 'object' &&
    options !== null &&
    'immutable' in options &&
    (options.immutable === false || options.immutable === null);
  if (clearsOption && Object.keys(changes).length === 1) return;
  throw identityFailure('immutable', { verb: 'update', what, id: row.id });
}

export function refuseImmutableRemoval(row: WithOptions, what: string): void {
  if (isImmutable(row)) throw identityFailure('immutable', { verb: 'delete', what, id: row.id });
}
