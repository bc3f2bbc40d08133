/** A request for allocation candidates: request groups, and constraints across them. */
import type { Amounts } from '../../allocations.ts';

/** A trait or aggregate filter: at least one of each list in `all`, and nothing in `none`. */
export interface SetFilter {
  readonly all: readonly (readonly string[])[];
  readonly none: readonly string[];
}

export interface RequestGroup {
  /** The unsuffixed group may span a tree; a suffixed group comes from one provider. */
  readonly name: string;
  readonly resources: Amounts;
  readonly traits: SetFilter;
  readonly aggregates: SetFilter;
  /** `in_tree`: any provider of the required tree. */
  readonly inTree: string | undefined;
}

export interface CandidateRequest {
  readonly groups: readonly RequestGroup[];
  /** `group_policy=isolate`: suffixed groups use distinct providers. */
  readonly isolate: boolean;
  readonly rootTraits: SetFilter;
  /** `same_subtree`: groups whose providers must descend from one of them. */
  readonly sameSubtrees: readonly (readonly string[])[];
  /** Whether a candidate may use several providers of a tree. Older microversions forbid it. */
  readonly nested: boolean;
  readonly limit: number;
}

export const emptyFilter: SetFilter = { all: [], none: [] };

export const matches = (there: ReadonlySet<string>, { all, none }: SetFilter): boolean =>
  all.every((any) => any.some((word) => there.has(word))) && !none.some((word) => there.has(word));
