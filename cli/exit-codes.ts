/** The exit code of each failure kind. Code 2 is reserved for usage errors. */
import type { FailureKind } from '#common';

export const exitCodes: Readonly<Record<FailureKind, number>> = {
  invalid: 3,
  denied: 4,
  missing: 5,
  conflict: 6,
  busy: 7,
  unreachable: 8,
  corrupt: 9,
  closed: 10,
  bug: 70,
};

/** The failure kind of an exit code. A signal or an unknown code gives `closed`. */
export function failureOf(code: number | null): FailureKind {
  const kinds = Object.keys(exitCodes) as FailureKind[];
  return kinds.find((kind) => exitCodes[kind] === code) ?? 'closed';
}
