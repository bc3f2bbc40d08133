/**
 * The lease simulation's controller: the production `recoverHost` over a table of servers. A
 * deposed controller keeps running on its stale copy, and commits nothing.
 */
import { isFailure } from '#common';
import {
  type FencedServers,
  type HostLeases,
  recoverHost,
} from '../../../compute-hooks/availability/host-recovery.ts';
import type { LeaseEnvironment, Machine } from './machine.ts';

export interface Cloud extends LeaseEnvironment {
  /** Server → host. Each new term works on a copy. */
  hosts: Map<string, string>;
  term: number;
  evacuated(server: string, from: string): void;
}

export async function runController(machine: Machine, cloud: Cloud): Promise<void> {
  const { process } = machine;
  if (process === undefined) return;
  const term = ++cloud.term;
  const hosts = new Map(cloud.hosts);
  cloud.hosts = hosts;
  const clock = machine.processClock();
  const on = (host: string) => [...hosts.keys()].filter((server) => hosts.get(server) === host);
  const leases: HostLeases = {
    list: async () => process.monitor.list(),
    fence: (...call) => process.monitor.fence(...call),
    delete: async (id) => void cloud.rows.delete(id),
    readmit: async (id, readmission) => {
      const target = cloud.machines.find(({ name }) => name === id);
      // The call may time out while the host works on it.
      await machine.send(() => void target?.process?.holder.readmit(readmission).catch(unlessLost));
    },
  };
  const servers: FencedServers = {
    isDue: async (host) => on(host).length > 0,
    keptOn: async (host) => on(host),
    evacuate: async (host) => {
      for (const server of on(host)) {
        const target = cloud.machines[cloud.random.below(cloud.machines.length)];
        // Simulates a lack of memory, so that evacuations take several rounds.
        if (target?.process?.holder.isHeld !== true || cloud.random.below(6) > 0) continue;
        if (term !== cloud.term || target.name === host) continue;
        hosts.set(server, target.name);
        target.guests.add(server);
        cloud.evacuated(server, host);
      }
    },
  };
  while (cloud.term <= term + 1) {
    for (const lease of await leases.list()) {
      const host = { name: lease.id, lease, isRemoved: false };
      await recoverHost(host, { leases, servers, term }).catch(unlessLost);
    }
    await clock.sleep(1_000);
  }
}

/** Rethrows anything but a lost message. */
export function unlessLost(error: unknown): void {
  if (!isFailure(error, 'unreachable')) throw error;
}
