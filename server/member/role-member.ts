/** A member as the roles of this folder see it: with the parts of the data plane that they wire to it. */
import type { FailoverMember } from '#failover/open-failover';
import type { MemberContext } from '#membership/members/member-interfaces';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import type { RoleContext } from '../process/context.ts';

export interface RoleMember
  extends MemberContext,
    Pick<FailoverMember, 'copierProgram'>,
    Pick<OpenedDataPlane, 'objects' | 'gateway' | 'recorder'> {
  readonly context: RoleContext;
}
