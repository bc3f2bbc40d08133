/** Planted bugs of the verdict, the virtual IP's lease and the succession of the controller. */
import type { Bug } from '../bug.ts';

const lease = { only: 'members', file: 'failover/address/address-lease.ts' } as const;

export const livenessBugs: readonly Bug[] = [
  {
    only: 'members',
    file: 'failover/address/virtual-ip.ts',
    name: 'the virtual IP: a release leaves the address to expire',
    from: 'this.onInterface?.remove();',
    to: '',
  },
  {
    ...lease,
    name: 'the virtual IP: the lease outlasts the promise',
    from: 'const promiseMs = 3_000;',
    to: 'const promiseMs = 1_000;',
    also: [{ file: lease.file, from: 'this.nowMs() - leaseMs;', to: 'this.nowMs() - 1_000;' }],
  },
  {
    only: 'members',
    file: 'membership/members/liveness/connectivity.ts',
    name: 'a member judges by its own links',
    from: 'secondhand.push(...others);',
    to: '',
  },
  {
    only: 'members',
    file: 'membership/members/mesh/mesh.ts',
    name: 'calls take no detour around a broken link',
    from: 'return detour.peer.last === undefined ? undefined : detour;',
    to: 'return undefined;',
  },
  {
    only: 'members',
    file: 'failover/election/takeover.ts',
    name: 'a controller that is gone is not replaced',
    from: '    await this.takeOver();',
    to: '',
  },
];
