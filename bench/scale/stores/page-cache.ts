/** Evicts only the store's own files from the page cache. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setImmediate as yieldToSignals } from 'node:timers/promises';
import { Failure, ifThere } from '#common';
import { loadKoffi } from '#common/system/koffi';
import type { BuiltStore } from './built-store.ts';

const fadviseDontNeed = 4;
const madvisePageOut = 21;
/** The same on every architecture. */
const [pidfdOpen, processMadvise] = [434, 440];

let libc: ReturnType<typeof loadLibc> | undefined;

function loadLibc() {
  const library = loadKoffi().load(null);
  return {
    fadvise: library.func('int posix_fadvise(int, int64_t, int64_t, int)'),
    syncfs: library.func('int syncfs(int)'),
    syscall: library.func('long syscall(long, long, void *, long, long, long)'),
  };
}

function system(): ReturnType<typeof loadLibc> {
  libc ??= loadLibc();
  return libc;
}

/** Logs and indexes; with `blobs` also the blob files, which takes as long as opening each. */
export async function evict(store: BuiltStore, { blobs = false } = {}): Promise<void> {
  const { devices } = store;
  for (const pid of store.cloud.pids()) pageOut(pid, devices);
  for (const device of devices) await evictFolder(device, blobs);
}

export async function evictFolder(folder: string, blobs = true): Promise<void> {
  // Dirty pages cannot be evicted.
  withFile(folder, system().syncfs);
  await evictTree(folder, blobs);
}

/** Whether pages that a running server has mapped can be evicted, which takes CAP_SYS_NICE. */
export function canEvictMappings(): boolean {
  const effective = /^CapEff:\s*(\w+)/m.exec(fs.readFileSync('/proc/self/status', 'utf8'))?.[1];
  return ((BigInt(`0x${effective ?? 0}`) >> 23n) & 1n) === 1n;
}

async function evictTree(folder: string, blobs: boolean): Promise<void> {
  await yieldToSignals();
  // A running server deletes files meanwhile.
  for (const entry of ifThere(() => fs.readdirSync(folder, { withFileTypes: true })) ?? []) {
    const path = join(folder, entry.name);
    if (entry.isFile())
      ifThere(() => withFile(path, (file) => system().fadvise(file, 0, 0, fadviseDontNeed)));
    else if (entry.isDirectory() && (blobs || entry.name !== 'blobs')) await evictTree(path, blobs);
  }
}

function withFile(path: string, call: (file: number) => unknown): void {
  const file = fs.openSync(path, 'r');
  try {
    if (call(file) === 0) return;
    const message = `Cannot evict ${path} from the page cache. Put the stores on a local file system`;
    throw new Failure('invalid', 'bench-evict', message);
  } finally {
    fs.closeSync(file);
  }
}

/** `fadvise` skips pages that a process has mapped, as LevelDB does with its tables. */
function pageOut(pid: number, devices: readonly string[]): void {
  if (!canEvictMappings()) return;
  const { syscall } = system();
  const target = Number(syscall(pidfdOpen, pid, null, 0, 0, 0));
  // The process has ended.
  if (target < 0) return;
  try {
    for (const line of (ifThere(() => fs.readFileSync(`/proc/${pid}/maps`, 'utf8')) ?? '').split(
      '\n',
    )) {
      if (!devices.some((device) => line.includes(` ${device}/`))) continue;
      const [start = 0n, end = 0n] = line.split(/[- ]/, 2).map((hex) => BigInt(`0x${hex}`));
      // It fails for a table that was unmapped meanwhile, which leaves nothing to do.
      syscall(processMadvise, target, BigUint64Array.of(start, end - start), 1, madvisePageOut, 0);
    }
  } finally {
    fs.closeSync(target);
  }
}
