/** Checks that a backup's objects exist, without reading its data. */
import { inParallel } from '#common';
import type { Reading } from './backup-types.ts';
import { checkNotCancelled, missingObject } from './failures.ts';
import { BackupFolder, folderOf } from './stored/backup-folder.ts';
import { readChainManifest, readManifest } from './stored/manifest.ts';
import { byPack } from './stored/region-index.ts';
import { objectName } from './version-1/chain-format.ts';

type Checking = Reading & {
  /** Checks only the manifests and the first data. */
  readonly isBrief?: boolean;
};

const checksAtOnce = 16;

/** Fails with `missing`, `corrupt` or `backup-key`. */
export async function checkBackup(reading: Checking): Promise<void> {
  for await (const names of objectsOf(reading))
    await inParallel(names, checksAtOnce, async (name) => {
      checkNotCancelled(reading.signal, 'restore');
      if (!(await reading.store.has(name))) throw missingObject(name);
    });
}

async function* objectsOf(reading: Checking): AsyncIterable<string[]> {
  const { record, store } = reading;
  const manifest = await readManifest(reading, record.prefix);
  if (manifest.version === 1) return yield* objectsOfChain(reading);
  const folder = new BackupFolder(store, folderOf(record.prefix));
  for (const table of manifest.tables)
    for (const [region, index] of await folder.readRegions([table])) {
      checkNotCancelled(reading.signal, 'restore');
      const packs = byPack(await folder.readIndex(region, index));
      yield [...packs.keys()].map(({ name }) => folder.pathOf(region, name));
      if (reading.isBrief === true) return;
    }
}

async function* objectsOfChain(reading: Checking): AsyncIterable<string[]> {
  for (const prefix of [reading.record.prefix, ...reading.record.chain]) {
    const { objects } = await readChainManifest(reading, prefix);
    for (let first = 1; first <= objects; first += checksAtOnce) {
      const length = Math.min(checksAtOnce, objects - first + 1);
      yield Array.from({ length }, (_, index) => objectName(prefix, first + index));
      if (reading.isBrief === true) break;
    }
  }
}
