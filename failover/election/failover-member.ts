/** The parts of a cluster member that failover uses. */

import type { ProcessContext } from '#common';
import type { StateSettings } from '#core/state/settings';
import type { Leadership, MemberContext } from '#membership/members/member-interfaces';
import type { RollbackGuard } from '#membership/witness/rollback-guard';

interface FailoverSettings {
  readonly state: StateSettings;
  readonly control: { readonly failover: boolean };
}

export type FailoverContext = Pick<
  ProcessContext<FailoverSettings>,
  'settings' | 'clock' | 'random' | 'log' | 'observers' | 'metrics'
>;

type Hooks =
  'addStatus' | 'addCalls' | 'addToControlPlane' | 'addJoinStep' | 'onJoin' | 'onCaRotation';

export interface FailoverMember
  extends Pick<MemberContext, 'folder' | 'only' | 'masterKeys' | 'peers' | Hooks> {
  readonly context: FailoverContext;
  readonly leadership: Omit<Leadership, 'switchover'>;
  readonly shared: Pick<MemberContext['shared'], 'get' | 'set' | 'follow'>;
  readonly membership: Pick<MemberContext['membership'], 'map'>;
  readonly cluster: Pick<MemberContext['cluster'], 'tables'>;
  readonly guard: Pick<RollbackGuard, 'wait' | 'hasLostVotes' | 'facts'>;
  /**
   * The program behind `managed/copier.ts`. The program is in `server/`, which has every schema.
   */
  readonly copierProgram: URL;
}
