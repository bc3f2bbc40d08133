/** A member as the roles of this folder see it: with the parts of the data plane that they wire to it. */
import type { FailoverMember } from '#failover/failover-member';
import type { RoleContext } from '../roles/context.ts';
import type { DataPlaneInternals } from '../roles/data-plane-internals.ts';

export interface RoleMember
  extends FailoverMember,
    Pick<DataPlaneInternals, 'objects' | 'gateway' | 'recorder'> {
  readonly context: RoleContext;
}
