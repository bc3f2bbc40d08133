/** Resolves a name that need not be unique. A command never guesses among several matches. */
import { Failure } from '../failure.ts';

export interface Naming<T> {
  /** A singular noun. It also begins the failure's code, as in `volume-name-ambiguous`. */
  readonly kind: string;
  readonly idOrName: string;
  /** What tells a match from the others, besides its ID. */
  readonly describe: (match: T) => string;
  /** See `bestRanked`. */
  readonly ranks?: readonly ((match: T) => boolean)[];
}

const listedMax = 10;

/**
 * The matches of the first rank that has any, or else all. Callers rank the project's own first, so
 * that nothing that another project shares can change what a name means.
 */
export const bestRanked = <T>(
  matches: readonly T[],
  ranks: readonly ((match: T) => boolean)[],
): readonly T[] =>
  ranks.map((is) => matches.filter(is)).find(({ length }) => length > 0) ?? matches;

/** An ID takes precedence over names. Fails with `conflict` if several have the name. */
export function findOnlyMatch<T extends { readonly id: string; readonly name: string }>(
  candidates: readonly T[],
  { kind, idOrName, describe, ranks = [] }: Naming<T>,
): T | undefined {
  const byId = candidates.find(({ id }) => id === idOrName);
  const named = bestRanked(
    candidates.filter(({ name }) => name === idOrName),
    ranks,
  );
  if (byId !== undefined || named.length < 2) return byId ?? named[0];
  const listed = named.slice(0, listedMax).map((one) => `${one.id} (${describe(one)})`);
  const more = named.length > listedMax ? ` and ${named.length - listedMax} more` : '';
  const message = `Several ${kind}s are named ${idOrName}. Use an ID: ${listed.join(', ')}${more}`;
  throw new Failure('conflict', `${kind}-name-ambiguous`, message);
}
