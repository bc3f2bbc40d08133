/** What a consumer asks for: groups of resources, and what is to be true of the whole. */
import type { Amounts } from '../../allocations.ts';

/** What providers must and must not be: of each list of words one at least is wanted, of the others none. */
export interface Marks {
  readonly all: readonly (readonly string[])[];
  readonly none: readonly string[];
}

export interface Group {
  /** The unnamed group may come from several providers of a tree; each other one comes from one. */
  readonly name: string;
  readonly resources: Amounts;
  readonly traits: Marks;
  readonly aggregates: Marks;
  /** Any provider of the one tree that will do. */
  readonly inTree: string | undefined;
}

export interface CandidateRequest {
  readonly groups: readonly Group[];
  /** No two named groups come from one provider. */
  readonly isolate: boolean;
  readonly rootTraits: Marks;
  /** Names of groups whose providers are all below one of them. */
  readonly sameSubtrees: readonly (readonly string[])[];
  /** Whether two providers of one tree may serve one consumer: older clients don't know of trees. */
  readonly nested: boolean;
  readonly limit: number;
}

export const noMarks: Marks = { all: [], none: [] };

export const matches = (there: ReadonlySet<string>, { all, none }: Marks): boolean =>
  all.every((any) => any.some((word) => there.has(word))) && !none.some((word) => there.has(word));
