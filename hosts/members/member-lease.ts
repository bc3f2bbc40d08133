/** A member's lease on its guests, and the view of all leases that it gives its control plane. */
import { type Clock, messageOf, unlessLate } from '#common';
import {
  type HostLeases,
  type Hypervisor,
  type Lease,
  LeaseHolder,
  LeaseMonitor,
  leaseStore,
  ProcessGuard,
} from '#compute-hooks/availability/index';
import { guestsFolder } from '#membership/folder/data-folder';
import type { MemberContext } from '#membership/members/member-interfaces';
import { findMaintenance } from '#membership/record/planned-work';
import type { HostingMember } from './member-hosts.ts';

interface LeaseCalls extends Pick<LeaseHolder, 'readmit'> {
  renewed(id: string, lease: Lease): Promise<void>;
}

const service = 'host-lease';
const releaseMs = 5_000;

export function openLease(
  member: MemberContext,
  host: { readonly hypervisor: Hypervisor; isStopPlanned(): boolean },
  opened: AsyncDisposableStack,
): Pick<LeaseHolder, 'isHeld'> {
  const { folder, peers } = member;
  const { clock } = member.context;
  const common = { clock, log: member.context.log.child({ room: 'compute' }) };
  const store = leaseStore(member.cluster.tables);
  const guard = new ProcessGuard({
    ...common,
    hypervisor: host.hypervisor,
    folder: guestsFolder(folder, 0),
    deadlineFile: folder.path('run', 'guest-deadline'),
  });
  const monitor = new LeaseMonitor(store, clock);
  const renewed = async (lease: Lease): Promise<void> => {
    const { id } = peers.self;
    monitor.onRenewal(id, lease);
    const others = peers.list().filter((one) => one.id !== id && peers.isReachable(one.name));
    const sent = others.map(
      async ({ name }) => await peers.of<LeaseCalls>(name, service).renewed(id, lease),
    );
    // A member that misses it reads the row instead.
    await Promise.all([monitor.observe(), Promise.allSettled(sent)]);
  };
  const holder = new LeaseHolder({ ...common, id: peers.self.id, store, guard, renewed });
  opened.defer(async () => {
    holder.close();
    if (host.isStopPlanned())
      await release(holder, clock).catch((error: unknown) =>
        common.log.warn(
          `could not record the planned stop (${messageOf(error)}); guests pause until the next start, and may be evacuated`,
        ),
      );
    guard.close();
  });
  peers.offer<LeaseCalls>(service, {
    readmit: (readmission) => holder.readmit(readmission),
    renewed: async (id, lease) => monitor.onRenewal(id, lease),
  });
  const leases: HostLeases = {
    list: async () => {
      // A member in maintenance is neither fenced nor evacuated.
      const { machine } = findMaintenance(member.shared) ?? {};
      const exempt = peers.list().find(({ name }) => name === machine)?.id;
      return monitor.list().filter(({ id, isExpired }) => id !== exempt || !isExpired);
    },
    fence: (seen, term) => monitor.fence(seen, term),
    delete: (id) => store.delete(id),
    readmit: async (id, readmission) => {
      const name = peers.list().find((one) => one.id === id)?.name;
      if (name !== undefined && peers.isReachable(name))
        await peers.of<LeaseCalls>(name, service).readmit(readmission);
    },
  };
  const reachable = async (): Promise<string[]> =>
    peers.list().flatMap(({ id, name }) => (peers.isReachable(name) ? id : []));
  member.addToControlPlane<HostingMember>(() => ({ hosts: { leases, reachable } }));
  const paused = `the servers on ${peers.self.name} are paused, because its lease has expired. They resume when it reaches a majority of the machines`;
  member.addStatus(async () => ({ outages: guard.isPaused ? [paused] : [] }), 'compute');
  return holder;
}

async function release(holder: LeaseHolder, clock: Clock): Promise<void> {
  const released = holder.release().then(() => true);
  if (!(await unlessLate(clock, releaseMs, released))) throw new Error('no quorum in time');
}
