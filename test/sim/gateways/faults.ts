/** Faults of gateways, of the links between them, and of devices. */
import { bestEffort } from '../../../block-gateway/volumes/points.ts';
import { fillFor } from '../simulation/full-disks.ts';
import type { Machine } from '../simulation/machine.ts';
import { healthyNetwork } from '../simulation/network.ts';
import { RingChanges } from '../simulation/ring-changes.ts';
import type { Gateway } from '../volumes/gateway.ts';
import type { Cloud } from './cloud.ts';
import type { Server } from './server.ts';

export class Faults {
  count = 0;
  /** Clients may see errors only if this is set. */
  wasFull = false;
  private readonly cloud: Cloud;
  private readonly kinds: readonly [
    string,
    (forMs: number, gateway: Gateway) => Promise<unknown>,
  ][];
  private readonly machines: readonly Machine[];
  /** Two lost disks may lose data, so only this one is ever replaced. */
  private readonly forgetful: Machine;

  constructor(cloud: Cloud, server: Server, without: readonly string[]) {
    const { time, random, note, report, mesh, network, gateways } = cloud;
    const machines = [...cloud.machines.values()];
    this.cloud = cloud;
    this.machines = machines;
    this.forgetful = cloud.some(machines);
    const fronts = gateways.map(({ front }) => front);
    const controller = cloud.some(fronts);
    const ring = new RingChanges({
      time,
      random,
      note,
      report,
      controller,
      others: fronts.filter((front) => front !== controller),
      machines: cloud.machines,
      registers: [],
      devicesMin: 3,
      mayForget: () => false,
    });
    const restart = (forMs: number, gateway: Gateway) =>
      time.sleep(forMs).then(() => gateway.start());
    const kinds: Record<string, Faults['kinds'][number][1]> = {
      kill: (forMs, gateway) => {
        gateway.kill();
        return restart(forMs, gateway);
      },
      power: async (forMs, gateway) => {
        if (server.isMoving) return;
        gateway.powerOff();
        await Promise.all([gateway === server.host && server.evacuate(), restart(forMs, gateway)]);
      },
      stall: (forMs, gateway) => gateway.stall(forMs),
      isolate: (forMs, gateway) =>
        Promise.all([
          this.cut(mesh.cuts, gateway, gateways, forMs),
          this.cut(network.cuts, gateway, machines, forMs),
        ]),
      // The gateway loses its volumes while it can still reach the devices.
      split: (forMs, gateway) => this.cut(mesh.cuts, gateway, gateways, forMs),
      partition: (forMs, gateway) =>
        this.cut(network.cuts, gateway, [cloud.some(machines)], 2 * forMs),
      outage: (forMs) => this.outage(cloud.some(this.machines), forMs),
      replace: () => this.replace(),
      storm: async (forMs) => {
        network.conditions = {
          ...healthyNetwork,
          loss: random.unit() * 0.1,
          delayMs: random.unit() * 100,
        };
        await time.sleep(forMs);
        network.conditions = healthyNetwork;
      },
      full: (forMs) => {
        this.wasFull = true;
        return fillFor(
          { time, random, note, machines: machines.slice(random.below(machines.length)) },
          forMs,
        );
      },
      // A ring change takes minutes, and overlaps the other faults.
      ring: async () => void ring.one().catch((error: unknown) => network.fail(error)),
      migrate: () => server.migrate(),
      evacuate: () => server.evacuate(),
    };
    this.kinds = Object.entries(kinds).filter(([name]) => !without.includes(name));
  }

  /** Resolves when the last fault has ended. */
  async inject(forMs: number): Promise<void> {
    const { cloud } = this;
    const { time, random } = cloud;
    const running: Promise<unknown>[] = [];
    for (const untilMs = time.monotonicMs() + forMs; time.monotonicMs() < untilMs; this.count++) {
      await time.sleep(random.unit() * 14_000);
      const [name, run] = cloud.some(this.kinds);
      const [lastsMs, gateway] = [random.below(20_000), cloud.some(cloud.gateways)];
      cloud.note(`${name} (${gateway.name}, ${lastsMs} ms)`);
      running.push(run(lastsMs, gateway).catch((error: unknown) => cloud.network.fail(error)));
    }
    await Promise.all(running);
  }

  private async cut(
    cuts: Set<string>,
    { name }: Gateway,
    from: readonly { readonly name: string }[],
    forMs: number,
  ): Promise<void> {
    const pairs = from.map((other) => `${name} ${other.name}`);
    for (const pair of pairs) cuts.add(pair);
    await this.cloud.time.sleep(forMs);
    for (const pair of pairs) cuts.delete(pair);
  }

  private async outage(machine: Machine, forMs: number): Promise<void> {
    if (machine.store === undefined) return;
    machine.powerOff();
    await this.cloud.time.sleep(forMs);
    await machine.start();
  }

  private async replace(): Promise<void> {
    const machine = this.forgetful;
    if (machine.store === undefined) return;
    machine.powerOff();
    machine.replaceDisk();
    await machine.start();
    // As in production, the refill starts at once.
    const { front } = this.cloud.some(this.cloud.gateways);
    await front.request(() =>
      bestEffort(() => front.pass((replicator) => replicator.repairOnce())),
    );
  }
}
