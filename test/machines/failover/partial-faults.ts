/** Faults of a member's disk, process or network link. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Random } from '#common';
import { flipWithin } from '../../cluster/storm/flips.ts';
import type { WriteOnceObjects } from '../../cluster/storm/write-once-objects.ts';
import { makeReadOnly, type TestMachine } from '../../support/machines/test-machine.ts';
import type { MachineFault } from './machine-faults.ts';

const spareBytes = 256 * 1024;
const endsByItself = async () => undefined;

export function partialFaults(
  kept: WriteOnceObjects,
  random: Random,
): Record<string, MachineFault> {
  const diskOf = ({ name, disks }: TestMachine) => {
    const disk = disks[random.below(disks.length)];
    if (disk === undefined) throw new Error(`${name} has no disk`);
    return disk;
  };
  return {
    'disk full': async (victim) => {
      const { mountPoint } = diskOf(victim);
      const filling = join(mountPoint, 'lost+found', 'filling');
      const { bavail, bsize } = fs.statfsSync(mountPoint);
      execFileSync('fallocate', ['-l', String(bavail * bsize - spareBytes), filling]);
      return async () => fs.rmSync(filling);
    },
    'disk read-only': async (victim) => {
      makeReadOnly(diskOf(victim));
      return () => victim.powerOff().then(() => victim.boot());
    },
    'disk replaced': async (victim) => {
      await victim.powerOff();
      victim.wipe([diskOf(victim)]);
      return () => victim.boot();
    },
    'corrupt byte': async (victim) => {
      const { mountPoint } = diskOf(victim);
      for (const marker of kept.markersFor('any device'))
        if ((await flipWithin(join(mountPoint, 'log'), marker)) !== undefined) break;
      return endsByItself;
    },
    'data plane killed': async ({ data }) => {
      process.kill(Number(fs.readFileSync(join(data, 'run/data-plane.pid'), 'utf8')), 'SIGKILL');
      return endsByItself;
    },
    'cut from one peer': async (victim, machines) => {
      const peers = machines.all.filter((one) => one !== victim);
      await victim.cut('both', peers.toSpliced(random.below(peers.length), 1));
      return () => victim.heal();
    },
  };
}
