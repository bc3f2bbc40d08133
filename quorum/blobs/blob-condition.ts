/** What verification finds when it asks the devices for a blob. */

/** The states, from the best to the worst. */
const states = ['intact', 'degraded', 'unavailable', 'lost'] as const;
type State = (typeof states)[number];

export interface BlobCondition {
  readonly state: State;
  /** Some device lists a replica or a fragment, intact or not. */
  readonly isFound: boolean;
}

export const worseState = (one: State, other: State): State =>
  states.indexOf(other) > states.indexOf(one) ? other : one;
