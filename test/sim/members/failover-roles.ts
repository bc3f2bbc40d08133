/** The virtual IP and the succession of the controller, on a model of the kernel and of the log. */
import { silentLogger as log, noObservers, repeat } from '#common';
import type { InterfaceAddress } from '#failover/address/interface-address';
import { VirtualIp, virtualIpKey } from '#failover/address/virtual-ip';
import { StepDown } from '#failover/election/step-down';
import { successionStepMs, Takeover } from '#failover/election/takeover';
import { reachableSuccessors } from '#membership/members/voters';
import type { SimCluster } from './cluster.ts';
import type { SimMember } from './sim-member.ts';

interface TakeoverCalls {
  takeOver(): Promise<void>;
}

/** The kernel removes an expired address with a coarse timer. */
const kernelLateMs = 300;

export class FailoverRoles {
  private readonly cluster: SimCluster;
  private readonly opened = new WeakSet<SimMember>();
  /** By machine. The address outlasts a crash or a pause of the process. */
  private readonly expiresMs = new Map<string, number>();
  /** The term in the head of the database's log. */
  private logTerm = 0;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
    const openNew = () => {
      for (const member of cluster.processes.values())
        if (!this.opened.has(member) && member.core.entry?.state !== 'joining') this.open(member);
      cluster.scene.clock.after(250, openNew);
    };
    openNew();
  }

  holders(): string[] {
    const nowMs = this.cluster.scene.clock.monotonicMs();
    return [...this.expiresMs].flatMap(([name, expiresMs]) => (nowMs < expiresMs ? name : []));
  }

  private open(member: SimMember): void {
    const { core, clock, role, name } = member;
    const { mesh: peers, reports } = core;
    const { leadership } = role;
    this.opened.add(member);
    const shared = { get: (key: string) => (key === virtualIpKey ? '10.0.0.200' : undefined) };
    const common = { peers, shared, context: { clock, log, observers: noObservers } };
    const address = {
      listen: async () => ({ disconnect: () => {}, close: () => {}, connections: () => [] }),
    };
    new VirtualIp({ ...common, reports, address, isServing: () => core.isServing() }, (ip) =>
      this.onInterface(name, ip),
    );
    const takeOver = () => {
      this.logTerm = Math.max(this.logTerm, leadership.highestTerm()) + 1;
      return leadership.lead(this.logTerm);
    };
    peers.offer<TakeoverCalls>('takeover', { takeOver });
    const stepDown = new StepDown(
      { ...common, leadership },
      {
        ready: () => reachableSuccessors(peers),
        handOver: async (to) => {
          await leadership.resign('orderly');
          await peers.of<TakeoverCalls>(to, 'takeover').takeOver();
        },
      },
    );
    for (const part of [new Takeover({ ...common, leadership }, takeOver), stepDown]) {
      const run = () => part.step();
      repeat(
        { clock, log, observers: noObservers, name: 'succession', everyMs: successionStepMs, run },
        new AsyncDisposableStack(),
      );
    }
  }

  private onInterface(name: string, address: string): InterfaceAddress {
    const { scene } = this.cluster;
    return {
      address,
      set: (seconds) => {
        const holders = this.holders();
        if (!holders.includes(name)) scene.note(`${name} takes the address`);
        const others = holders.filter((holder) => holder !== name);
        scene.check(others.length === 0, `${name} takes the address while ${others} has it`);
        this.expiresMs.set(name, scene.clock.monotonicMs() + seconds * 1000 + kernelLateMs);
      },
      remove: () => void this.expiresMs.delete(name),
      announce: () => {},
      send: () => {},
    };
  }
}
