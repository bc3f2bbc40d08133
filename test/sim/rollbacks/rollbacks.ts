/** Restores machines of the cluster simulation to snapshots, alone and with a second fault. */
import type { Random, VirtualClock } from '#common';
import type { Client } from '../simulation/clients.ts';
import type { Machine } from '../simulation/machine.ts';
import { anyOf } from '../simulation/workers.ts';
import { SimWitnesses, witnessWaitMs } from './witnesses.ts';

export interface RollbackParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly machines: readonly Machine[];
  readonly note: (what: string) => void;
  readonly report: (what: string) => void;
  mayLoseData(machine: Machine): boolean;
}

export const forgettings = [
  { what: 'machine', snapshot: 'before' },
  { what: 'machine', snapshot: 'after' },
  { what: 'disk', snapshot: 'after' },
] as const;

interface Forgetting {
  readonly victims: readonly Machine[];
  readonly what: 'machine' | 'disk';
  /** Relative to the time at which the zone goes down. */
  readonly snapshot: 'before' | 'after';
  readonly client: Pick<Client, 'putAll' | 'getAll'>;
}

interface Snapshot {
  readonly machine: Machine;
  restore(): void;
}

/** After this, the witnesses have seen a machine go on, or it has recorded their absence. */
const noticeMs = 70_000;

export class Rollbacks {
  private readonly parts: RollbackParts;
  private readonly witnesses: SimWitnesses;
  private readonly restored = new Set<Machine>();

  constructor(parts: RollbackParts) {
    this.parts = parts;
    this.witnesses = new SimWitnesses(parts);
  }

  /** Of a running machine's disk and data folder. */
  snapshot(): Snapshot {
    return this.snapshotOf(anyOf(this.parts.machines, this.parts.random), 'machine');
  }

  /** For a snapshot that is older than tombstones live. Another zone may be down meanwhile. */
  async restoreOld({ machine, restore }: Snapshot): Promise<void> {
    const { time, random, machines } = this.parts;
    const { zone } = anyOf(machines, random);
    const down = machines.filter((one) => one.zone === zone && zone !== machine.zone);
    for (const one of [machine, ...down]) one.powerOff();
    restore();
    await machine.start();
    await time.sleep(witnessWaitMs * random.unit());
    for (const one of down) await one.start();
  }

  /**
   * One zone misses writes. Then all others go down, and the zone returns beside a machine that
   * has forgotten those writes, so that the two could form a quorum. A zone that went down before
   * the snapshot cannot tell, and the machine must wait for the others.
   */
  async forgetVotes({ victims, what, snapshot, client }: Forgetting): Promise<void> {
    const { time, random, machines, note } = this.parts;
    const victim = anyOf(victims, random);
    const { zone } = anyOf(
      machines.filter((one) => one.zone !== victim.zone),
      random,
    );
    const missing = machines.filter((one) => one.zone === zone);
    const others = machines.filter((one) => one.zone !== zone);
    await time.sleep(noticeMs);
    const early = snapshot === 'before' ? this.snapshotOf(victim, what) : undefined;
    await time.sleep(noticeMs);
    note(`power off ${missing.map(({ name }) => name)}`);
    for (const one of missing) one.powerOff();
    await time.sleep(noticeMs);
    const { restore } = early ?? this.snapshotOf(victim, what);
    await client.putAll();
    await time.sleep(noticeMs);
    for (const one of others) one.powerOff();
    restore();
    for (const one of [...missing, victim]) await one.start();
    await time.sleep(noticeMs);
    await client.getAll();
    for (const one of others) await one.start();
  }

  /** No crash, replaced disk or lost message may be taken for a rollback. */
  checkNoFalseAlarm(): void {
    for (const [machine, { lastRollback }] of this.witnesses.folders)
      if (lastRollback !== undefined && !this.restored.has(machine))
        this.parts.report(`${machine.name} was wrongly found to have gone back`);
  }

  private snapshotOf(machine: Machine, what: 'machine' | 'disk'): Snapshot {
    const { folders } = this.witnesses;
    const { note, mayLoseData } = this.parts;
    const folder = folders.get(machine);
    const restoreDisk = machine.snapshot();
    note(`snapshot of the ${what} ${machine.name}`);
    const restore = () => {
      if (!mayLoseData(machine) || !restoreDisk()) return;
      note(`the ${what} ${machine.name} goes back`);
      this.restored.add(machine);
      if (what === 'machine' && folder !== undefined) folders.set(machine, folder);
    };
    return { machine, restore };
  }
}
