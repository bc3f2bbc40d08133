/** The context of this folder's roles: a member, with the parts of the data plane they need. */
import type { FailoverMember } from '#failover/open-failover';
import type { MemberContext } from '#membership/members/member-interfaces';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import type { ServerContext } from '../process/context.ts';

export interface RoleMember
  extends MemberContext,
    Pick<FailoverMember, 'copierProgram' | 'guard'>,
    Pick<OpenedDataPlane, 'objects' | 'gateway' | 'recorder' | 'requestCalls' | 'keys' | 'shares'> {
  readonly context: ServerContext;
}
