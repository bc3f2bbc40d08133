/**
 * Moves V8's heaps and compiled code into huge pages while the process is busy (decision 138).
 *
 * It cycles through their blocks of 2 MiB, at a pace that follows the CPU time of the process. Only
 * blocks that are mostly resident are collapsed, so the process grows little.
 */
import { Buffer } from 'node:buffer';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { Clock } from '../clock.ts';
import type { Logger } from '../log.ts';
import { processCpuMs } from '../system/idle-memory.ts';
import { findKoffi } from '../system/koffi.ts';
import { type AddressRange, parseMappings, readKernelFile } from './address-space.ts';
import { hugePageBytes } from './aligned-region.ts';

export interface HeapBlock {
  readonly address: number;
  readonly isCode: boolean;
}

export interface HeapBlocks {
  /** Those of compiled code come first. */
  list(): Promise<HeapBlock[]>;
  /** Keeps the content. It does nothing if the block is gone or sparse, or no huge page is free. */
  collapse(block: HeapBlock): Promise<unknown>;
}

export interface HugePagesParts {
  readonly clock: Clock;
  readonly log: Pick<Logger, 'warn'>;
  readonly blocks: HeapBlocks;
  cpuMs(): number;
}

const checkMs = 2000;
/** Of one core. */
const busyShare = 0.2;
/** A block takes 0.3 ms, but up to 6 ms in a guest whose host must first supply the memory. */
const cpuMsPerBlock = 200;

const pageBytes = 4096;
/** The share of a block that must be resident. The newest code is in one that is still filling. */
const residentMin = { code: 1 / 8, data: 3 / 4 };
/** V8 excludes its memory from `fork`, which tells it from buffers and stacks. */
const v8Flag = 'dc';
const madviseCollapse = 25;
/** A huge page that is partly freed stays allocated until the system is short of memory. */
const memoryLimitBytesMin = 1024 ** 3;
const systemSetting = '/sys/kernel/mm/transparent_hugepage/enabled';

/** Returns a function that stops it. */
export function useHugePages(clock: Clock, log: Logger): () => void {
  const blocks = findHeapBlocks();
  return blocks ? collapseWhileBusy({ clock, log, blocks, cpuMs: processCpuMs }) : () => {};
}

export function collapseWhileBusy({ clock, log, blocks, cpuMs }: HugePagesParts): () => void {
  let beforeMs = cpuMs();
  let waiting: HeapBlock[] = [];
  let isStopped = false;
  const collapse = async (count: number) => {
    if (waiting.length === 0) waiting = await blocks.list();
    for (const block of waiting.splice(0, count)) await blocks.collapse(block);
  };
  const check = async () => {
    const usedMs = cpuMs() - beforeMs;
    beforeMs += usedMs;
    if (usedMs >= busyShare * checkMs)
      await collapse(Math.floor(usedMs / cpuMsPerBlock)).catch((err: unknown) =>
        log.warn({ err }, 'could not move the heap into huge pages'),
      );
    if (!isStopped) timer = clock.after(checkMs, check);
  };
  let timer = clock.after(checkMs, check);
  return () => {
    isStopped = true;
    timer.cancel();
  };
}

/** Undefined before Linux 6.1, without koffi, under a low memory limit, or with huge pages off. */
export function findHeapBlocks(): HeapBlocks | undefined {
  if (process.arch !== 'x64') return undefined;
  if ((process.constrainedMemory() || Infinity) < memoryLimitBytesMin) return undefined;
  if (!/\[(always|madvise)\]/.test(readKernelFile(systemSetting))) return undefined;
  const libc = findKoffi()?.load(null);
  const madvise = libc?.func('int madvise(uintptr_t, size_t, int)');
  if (libc === undefined || madvise?.(0, 0, madviseCollapse) !== 0) return undefined;
  const mincore = libc.func('int mincore(uintptr_t, size_t, void *)');
  const pages = Buffer.alloc(hugePageBytes / pageBytes);
  const isDense = ({ address, isCode }: HeapBlock) =>
    mincore(address, hugePageBytes, pages) === 0 &&
    pages.reduce((count, page) => count + (page & 1), 0) >=
      pages.length * residentMin[isCode ? 'code' : 'data'];
  // It copies the block and may compact memory first, so it runs in the thread pool.
  const advise: (...values: number[]) => Promise<unknown> = promisify(madvise.async);
  return {
    list: async () => {
      const mappings = parseMappings(await readFile('/proc/self/smaps', 'latin1'));
      const blocksWith = (permissions: string) =>
        mappings
          .filter((one) => one.permissions === permissions && one.flags.includes(v8Flag))
          .flatMap(wholeBlocksOf)
          .map((address) => ({ address, isCode: permissions.includes('x') }));
      return [...blocksWith('rwxp'), ...blocksWith('rw-p')].filter(isDense);
    },
    collapse: async (block) =>
      isDense(block) && (await advise(block.address, hugePageBytes, madviseCollapse)),
  };
}

function wholeBlocksOf({ from, until }: AddressRange): number[] {
  const first = Math.ceil(from / hugePageBytes);
  const length = Math.max(0, Math.floor(until / hugePageBytes) - first);
  return Array.from({ length }, (_, at) => (first + at) * hugePageBytes);
}
