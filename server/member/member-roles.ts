/**
 * The roles that a member opens, in this order. Each imports its code when it applies, so that a
 * storage-only member stays small.
 */

import type { MemberRole } from '#membership/members/member-interfaces';
import type { RoleMember } from './role-member.ts';

export const memberRoles: readonly MemberRole<RoleMember>[] = [
  async (...role) => (await import('./gateway-routing.ts')).gatewayRouting(...role),

  async (...role) => (await import('#membership/members/roles/cache-role')).cacheRole(...role),
  async (...role) => (await import('#failover/open-failover')).openFailover(...role),
  async (...role) => (await import('#failover/address/address-role')).addressRole(...role),
  async (...role) =>
    (await import('#membership/maintenance/maintenance-role')).maintenanceRole(...role),
  async (...role) => (await import('./overview-role.ts')).overviewRole(...role),
  async (...role) => (await import('./requests-role.ts')).requestsRole(...role),
  async (...role) => (await import('./shares-role.ts')).sharesRole(...role),
  async (...role) => (await import('./keys-role.ts')).keysRole(...role),
  async (member, opened) => {
    if (member.only === 'all')
      await (await import('./member-host.ts')).openMemberHost(member, opened);
  },
];
