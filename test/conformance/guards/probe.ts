/** The callers of a sweep, and the requests that it sends. */
import type { Call } from './calls.ts';

export interface Probe {
  readonly place: string;
  readonly caller: Caller;
  readonly call: Call;
  readonly only401: boolean;
  /** The caller is allowed to make this request. */
  readonly isOpen: boolean;
  /** The response may contain the team's secret word. */
  readonly mayKnow?: boolean;
}

export type CallerName =
  'nobody' | 'without roles' | 'reader' | 'other member' | 'other manager' | 'confined' | 'ended';

export interface Caller {
  readonly name: CallerName;
  readonly token: string | undefined;
  /** An unauthenticated caller, which must get 401 from every route that is not public. */
  readonly isNobody: boolean;
}
