/** Snapshots of simulated machines whose disks are folders. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { runOk } from '../cloud.ts';
import type { TestMachine } from './test-machine.ts';

const foldersOf = ({ data, disks }: TestMachine) => [
  dirname(data),
  ...disks.map(({ mountPoint }) => mountPoint),
];

/** The result copies the snapshot to a machine that is off. */
export async function snapshot(machine: TestMachine): Promise<(to?: TestMachine) => Promise<void>> {
  const copy = fs.mkdtempSync(`${dirname(machine.data)}-snapshot-`);
  await machine.pause();
  for (const [at, folder] of foldersOf(machine).entries())
    await runOk('cp', ['-a', folder, join(copy, `${at}`)]);
  machine.thaw();
  return async (to = machine) => {
    for (const [at, folder] of foldersOf(to).entries()) {
      fs.rmSync(folder, { recursive: true });
      await runOk('cp', ['-a', join(copy, `${at}`), folder]);
    }
  };
}
