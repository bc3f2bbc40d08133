/** Snapshots of simulated machines whose disks are folders. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { until } from '#common/testing/until';
import { includes } from '#common/time/lineage';
import { dataFolder } from '#membership/folder/data-folder';
import { openGuardStore } from '#membership/witness/guard-store';
import { folderSubject } from '#membership/witness/position-ledger';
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

/** Runs `write`, and waits for the position that follows it, which takes up to a second. */
export async function untilWitnessed(
  machine: TestMachine,
  witness: TestMachine,
  write: () => Promise<void>,
): Promise<void> {
  const stateOf = async ({ data }: TestMachine) => (await openGuardStore(dataFolder(data))).state;
  const before = (await stateOf(machine)).lineage;
  await write();
  const isWitnessed = async () => {
    const [{ ledger }, { lineage }] = [await stateOf(witness), await stateOf(machine)];
    return Object.values(ledger)
      .flatMap((positions) => positions[folderSubject] ?? [])
      .some((position) => includes(lineage, position) && !includes(before, position));
  };
  await until(isWitnessed, { timeoutMs: 30_000 });
}
