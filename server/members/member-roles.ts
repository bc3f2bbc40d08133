/** The roles that a member opens, in this order. Each imports its code when it applies, so that a storage-only member stays small. */
import type { MemberRole } from './member-interfaces.ts';

export const memberRoles: readonly MemberRole[] = [
  async (...role) => (await import('../roles/volumes/gateway-routing.ts')).gatewayRouting(...role),

  async (...role) => (await import('./cache-role.ts')).cacheRole(...role),
  async (...role) => (await import('../failover/open-failover.ts')).openFailover(...role),
  async (...role) => (await import('../address/address-role.ts')).addressRole(...role),
  async (...role) => (await import('../maintenance/maintenance-role.ts')).maintenanceRole(...role),
  async (...role) => (await import('../overview/overview-role.ts')).overviewRole(...role),
  async (member, opened) => {
    if (member.only === 'all')
      await (await import('../hosts/members/member-host.ts')).openMemberHost(member, opened);
  },
];
