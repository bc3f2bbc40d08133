/**
 * The controller's periodic work on the hosts of members: fencing, evacuation, readmission, and the
 * cleanup after a member's removal.
 */
import type { Networks } from '#cloud/network';
import {
  type Clock,
  type Logger,
  reportFailure,
  reportSuccess,
  type Timer,
  type WorkObservers,
} from '#common';
import { type Compute, type EnrolledHosts, type HostLeases, recoverHost } from '#compute-hooks';
import type { MemberHosts } from './member-hosts.ts';

export interface RecoveryParts {
  readonly clock: Clock;
  readonly hosts: MemberHosts;
  readonly leases: HostLeases;
  readonly registry: EnrolledHosts;
  readonly compute: Compute;
  readonly networks: Networks;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

const passMs = 1_000;
const work = { name: 'automatic evacuation', remedy: 'check the machines with pileus status' };

export function startRecovery(parts: RecoveryParts, opened: AsyncDisposableStack): void {
  let timer: Timer | undefined;
  let isClosed = false;
  const run = async (): Promise<void> => {
    await pass(parts).then(
      () => reportSuccess(parts.observers, work),
      (error: unknown) => reportFailure(parts.observers, work, error),
    );
    if (isClosed) return;
    timer = parts.clock.after(passMs, () => {
      running = run();
    });
  };
  let running = run();
  opened.defer(async () => {
    isClosed = true;
    timer?.cancel();
    await running;
  });
}

async function pass({ hosts, leases, registry, compute, networks }: RecoveryParts): Promise<void> {
  const due = (await leases.list()).filter(
    ({ state, isExpired }) => isExpired || state === 'fenced',
  );
  if (due.length === 0) return;
  const known = await hosts.list();
  const members = await hosts.controller.members();
  const servers = compute.evacuations;
  const passes = due.map(async (lease) => {
    const name = known.find(({ id }) => id === lease.id)?.name;
    const isRemoved = members.every(({ id }) => id !== lease.id);
    if (name !== undefined) {
      const { term } = hosts.controller;
      await recoverHost({ name, lease, isRemoved }, { leases, servers, term });
      if (!isRemoved || !(await servers.isEmpty(name))) return;
      await networks.hosts.remove(name);
      await registry.remove(name);
    }
    if (isRemoved) await leases.delete(lease.id);
  });
  for (const result of await Promise.allSettled(passes))
    if (result.status === 'rejected') throw result.reason;
}
