/** The faults of a storm. Each stays within one zone, so two of three replicas remain. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '#common';
import { unmountDisk } from '../../../../cli/testbed/disks.ts';
import { FakeClock } from '../../../../cli/testbed/fake-clock.ts';
import type { Machine } from '../../../../cli/testbed/test-cluster.ts';
import { flipWithin } from '../../../cluster/storm/flips.ts';
import type { WriteOnceObjects } from '../../../cluster/storm/write-once-objects.ts';
import { makeReadOnly } from '../../../support/machines/test-machine.ts';
import { runOn, type StormMachine, type StormMachines } from './storm-machines.ts';

export interface Fault {
  readonly where: string;
  /** Performs the operator's part of the recovery. Repair may take longer. */
  end(): Promise<void>;
}

export interface FaultContext {
  readonly machines: StormMachines;
  readonly machine: StormMachine;
  readonly random: Random;
  readonly kept: WriteOnceObjects;
}

type Strike = (victim: FaultContext) => Promise<Fault>;

/** Free space on a full disk: enough for the file system, too little for any log to grow. */
const spareBytes = 256 * 1024;

const nothing = async () => undefined;

/** The machine's clock jumps ahead, then as far behind, while it runs. */
async function jumpClock(
  machines: StormMachines,
  machine: Machine,
  seconds: number,
): Promise<Fault> {
  const clock = new FakeClock(join(machines.folder, `${machine.name}.clock`));
  clock.set(0);
  await machines.kill(machine);
  await machines.start(machine, clock.environment());
  clock.set(seconds);
  await sleep(4000);
  clock.set(-seconds);
  return { where: machine.name, end: async () => clock.set(0) };
}

async function flipStored(
  { machine, kept }: FaultContext,
  folder: 'log' | 'blobs',
): Promise<Fault> {
  for (const marker of kept.markersFor(`${machine.name} ${folder}`)) {
    const flip = await flipWithin(join(machine.disk.mountPoint, folder), marker);
    if (flip !== undefined) return { where: flip.file, end: nothing };
  }
  return { where: 'nothing left to turn over', end: nothing };
}

function oneOf(machines: readonly Machine[], random: Random): Machine {
  return machines[random.below(machines.length)] as Machine;
}

/** These faults lose data on a device, so all other replicas must be complete first. */
export const dataLosingFaults: ReadonlySet<string> = new Set(['disk replaced', 'disk read-only']);

export const faults: Readonly<Record<string, Strike>> = {
  'storage killed': async ({ machines, machine }) => {
    await machines.kill(machine);
    return { where: machine.name, end: () => machines.start(machine) };
  },
  'storage frozen': async ({ machines, machine }) => {
    machines.signal(machine, 'SIGSTOP');
    return { where: machine.name, end: async () => machines.signal(machine, 'SIGCONT') };
  },
  'front killed': async ({ machines, random }) => {
    const front = oneOf(machines.fronts, random);
    await machines.kill(front);
    await machines.start(front);
    return { where: front.name, end: nothing };
  },
  'disk full': async ({ machine }) => {
    const { mountPoint } = machine.disk;
    const filling = join(mountPoint, 'lost+found', 'filling');
    const { bavail, bsize } = fs.statfsSync(mountPoint);
    spawnSync('fallocate', ['-l', String(bavail * bsize - spareBytes), filling]);
    return { where: machine.name, end: async () => fs.rmSync(filling) };
  },
  'disk read-only': async ({ machines, machine }) => {
    makeReadOnly(machine.disk);
    const end = async () => {
      await machines.kill(machine);
      await unmountDisk(machine.disk);
      await machines.start(machine);
    };
    return { where: machine.name, end };
  },
  'disk replaced': async ({ machines, machine }) => {
    await machines.kill(machine);
    await machines.replaceDisk(machine);
    return { where: machine.name, end: () => machines.start(machine) };
  },
  'zone cut off': async ({ machines, machine }) => {
    const zone = machines.storage.filter((one) => one.zone === machine.zone);
    const near = zone.map(({ address }) => address).join(', ');
    const rules = `table inet storm {
      chain in { type filter hook input priority 0; iif != "lo" ip saddr != { ${near} } drop; }
      chain out { type filter hook output priority 0; oif != "lo" ip daddr != { ${near} } drop; }
    }`;
    for (const one of zone) runOn(one, 'nft', rules);
    const end = async () => {
      for (const one of zone) runOn(one, 'nft', 'delete table inet storm');
    };
    return { where: `zone ${machine.zone}`, end };
  },
  'clock jumps': ({ machines, machine }) => jumpClock(machines, machine, 3600),
  // S3 refuses requests with a clock skew of 15 minutes.
  "front's clock jumps": ({ machines, random }) =>
    jumpClock(machines, oneOf(machines.fronts, random), 600),
  'byte in the log': (victim) => flipStored(victim, 'log'),
  'byte in a blob': (victim) => flipStored(victim, 'blobs'),
};
