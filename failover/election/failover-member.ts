/** What this module needs of a member, beyond what every role receives. */
import type { StateSettings } from '#cloud/state/settings';
import type { ProcessContext } from '#common';
import type { MembershipSettings } from '#membership/context';
import type { MemberContext } from '#membership/members/member-interfaces';

export type FailoverContext = ProcessContext<
  MembershipSettings & {
    readonly state: StateSettings;
    readonly control: { readonly failover: boolean };
  }
>;

export interface FailoverMember extends MemberContext {
  readonly context: FailoverContext;
  /** Answers the requests of `managed/copier.ts`. It knows the schema of every service. */
  readonly copierProgram: URL;
}
