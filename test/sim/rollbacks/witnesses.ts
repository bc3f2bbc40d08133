/** The production guard on each simulated machine, with the other machines as its witnesses. */
import { Failure, noObservers, type Random, silentLogger, type VirtualClock } from '#common';
import { firstGuardState, type GuardState } from '#membership/witness/guard-store';
import { RollbackGuard } from '#membership/witness/rollback-guard';
import { trackDevice } from '#storage-node';
import { HostClock } from '../simulation/host-clock.ts';
import type { Machine, OpenedDisk } from '../simulation/machine.ts';

interface GuardProcess {
  readonly guard: RollbackGuard;
  readonly clock: HostClock;
  detach?: () => Promise<void>;
}

export const witnessWaitMs = 300_000;
const connectMsMax = 1_000;
const timeoutMs = 3_500;

export class SimWitnesses {
  /** The file `positions` of each machine's data folder. */
  readonly folders = new Map<Machine, GuardState>();
  private readonly processes = new Map<Machine, GuardProcess>();
  private readonly machines: readonly Machine[];
  private readonly time: VirtualClock;
  private readonly random: Random;

  constructor(parts: { machines: readonly Machine[]; time: VirtualClock; random: Random }) {
    this.machines = parts.machines;
    this.time = parts.time;
    this.random = parts.random;
    for (const machine of this.machines)
      machine.watcher = {
        opened: (disk) => this.start(machine, disk),
        closed: () => this.stop(machine),
      };
  }

  private async start(machine: Machine, opened: OpenedDisk): Promise<void> {
    const { time, random, processes } = this;
    await opened.stores.hold(true);
    const device = await trackDevice(opened);
    const clock = new HostClock(time, machine.skew);
    const save = async (state: GuardState) => {
      await clock.sleep(5 * random.unit());
      this.folders.set(machine, state);
    };
    const guard = new RollbackGuard({
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      store: { state: this.folders.get(machine) ?? firstGuardState, save },
      expectsWitnesses: true,
      waitMs: witnessWaitMs,
      refillableMax: () => 1,
    });
    const process: GuardProcess = { guard, clock };
    const others = this.machines.filter((other) => other !== machine);
    guard.follow({
      names: () => others.map(({ name }) => name),
      patienceMs: () => undefined,
      isHearsay: (name) => others.some((other) => other.name === name && !processes.has(other)),
    });
    processes.set(machine, process);
    process.detach = await guard.attach('d1', opened.mark, device);
    for (const other of others) {
      this.connect(machine, other);
      this.connect(other, machine);
    }
  }

  private connect(machine: Machine, witness: Machine): void {
    const { processes, random } = this;
    const [from, to] = [processes.get(machine), processes.get(witness)];
    if (from === undefined || to === undefined) return;
    from.clock.after(connectMsMax * random.unit(), () => {
      if (!to.clock.isAlive) return;
      from.guard.connect(witness.name, async (statement) => {
        await from.clock.sleep(20 * random.unit() ** 4);
        if (!to.clock.isAlive) throw new Failure('unreachable', 'member-unreachable', 'It is off');
        const testimony = to.guard.examine(machine.name, statement);
        await from.clock.sleep(20 * random.unit() ** 4);
        return testimony;
      });
    });
  }

  private async stop(machine: Machine): Promise<void> {
    const { processes } = this;
    const process = processes.get(machine);
    if (process === undefined) return;
    processes.delete(machine);
    for (const { guard, clock } of processes.values())
      clock.after(timeoutMs, () => {
        if (!processes.has(machine)) guard.disconnect(machine.name, machine.name);
      });
    process.clock.isAlive = false;
    await process.detach?.();
  }
}
