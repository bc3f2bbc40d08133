/** A member as the roles of this folder see it: with the parts of the data plane that they wire to it. */
import type { FailoverMember } from '#failover/failover-member';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import type { RoleContext } from '../process/context.ts';

export interface RoleMember
  extends FailoverMember,
    Pick<OpenedDataPlane, 'objects' | 'gateway' | 'recorder'> {
  readonly context: RoleContext;
}
