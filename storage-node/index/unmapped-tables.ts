/**
 * Makes LevelDB read its tables with `pread` instead of mapping them (DESIGN.md). Through a
 * mapping, a read error ends the process, and a lookup with a cold page cache reads the Bloom
 * filter of every table that it probes. The binding has no option for this, but exports LevelDB's
 * own switches.
 */
import { createRequire } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import { findKoffi } from '#common/system/koffi';
import 'classic-level';

/** The process-wide limit on open tables. The others are opened for each read. */
const openTablesMax = 64;

const switches = [
  ['_ZN7leveldb18EnvPosixTestHelper20SetReadOnlyMMapLimitEi', 0],
  ['_ZN7leveldb18EnvPosixTestHelper18SetReadOnlyFDLimitEi', openTablesMax],
] as const;

const isDone = Symbol.for('pileus: LevelDB is configured');

/**
 * The switches must be set before any thread opens a database, or LevelDB aborts. The main thread
 * opens the first store of every device, so it alone sets them. Without koffi, tables stay mapped.
 */
export function unmapTables(): void {
  if (!isMainThread || Reflect.has(globalThis, isDone)) return;
  Reflect.set(globalThis, isDone, true);
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  const binary = loaded.find((path) => /classic[-_]level[^/]*\.node$/.test(path));
  const library = binary === undefined ? undefined : findKoffi()?.load(binary);
  for (const [name, limit] of switches) library?.func(name, 'void', ['int'])(limit);
}
