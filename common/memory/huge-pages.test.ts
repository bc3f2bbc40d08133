import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { parseMappings, readKernelFile } from './address-space.ts';
import { collapseWhileBusy } from './huge-pages.ts';

const blockAt = (address: number) => ({ address, isCode: false });

function watch(list = async () => [...Array(25).keys()].map(blockAt)) {
  const clock = new VirtualClock();
  const collapsed: number[] = [];
  const warnings: unknown[] = [];
  let usedMs = 0;
  const stop = collapseWhileBusy({
    clock,
    log: { warn: (fields: unknown) => void warnings.push(fields) },
    blocks: { list, collapse: async ({ address }) => collapsed.push(address) },
    cpuMs: () => usedMs,
  });
  const run = async (seconds: number, cores: number) => {
    for (let second = 0; second < seconds; second++) {
      usedMs += 1000 * cores;
      await clock.advance(1000);
    }
  };
  return { collapsed, warnings, run, stop };
}

async function inProcess(program: string, shell = '') {
  const node = [process.execPath, '--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)('sh', ['-c', `${shell} exec "$@"`, 'sh', ...node], {
    cwd: import.meta.dirname,
  });
  return JSON.parse(stdout);
}

test('an idle process collapses nothing', async () => {
  const { collapsed, run } = watch();
  await run(600, 0.05);
  expect(collapsed).toEqual([]);
});

test('a busy process collapses five blocks for each second of CPU time, in a cycle', async () => {
  const { collapsed, run, stop } = watch();
  await run(4, 1);
  expect(collapsed).toEqual([...Array(20).keys()]);
  // Bursts continue the cycle, or its end would never be reached.
  await run(10, 0);
  await run(4, 1);
  expect(collapsed.slice(23, 27)).toEqual([23, 24, 0, 1]);
  stop();
  await run(4, 1);
  expect(collapsed).toHaveLength(35);
});

test('a failure is logged, and the next check tries again', async () => {
  const err = new Error('EMFILE');
  const lists = [() => Promise.reject(err), async () => [blockAt(7)]];
  const { collapsed, warnings, run } = watch(() => lists.shift()?.() ?? Promise.resolve([]));
  await run(4, 1);
  expect([warnings, collapsed]).toEqual([[{ err }], [7]]);
});

test('mappings have their flags, and a file name is not taken for one', () => {
  const smaps = [
    '00400000-00600000 r-xp 00000000 fe:00 12 /opt/a-b VmFlags: dc',
    'Size:               2048 kB',
    'VmFlags: rd ex ',
    '7f0000000000-7f0000040000 rw-p 00000000 00:00 0 ',
    'VmFlags: rd wr dc nr ',
  ];
  expect(parseMappings(smaps.join('\n'))).toEqual([
    { from: 0x400000, until: 0x600000, permissions: 'r-xp', flags: ['rd', 'ex'] },
    {
      from: 0x7f0000000000,
      until: 0x7f0000040000,
      permissions: 'rw-p',
      flags: ['rd', 'wr', 'dc', 'nr'],
    },
  ]);
});

test('a file that the kernel lacks reads as empty, and other errors are thrown', () => {
  expect(readKernelFile('/proc/self/no-such-file')).toBe('');
  expect(() => readKernelFile('/proc/self')).toThrow('EISDIR');
});

test('a contiguous heap has few mappings, and keeps its content when it is collapsed', async () => {
  const { scattered, contiguous, blocks, sum } = await inProcess(`
    import { readFileSync } from 'node:fs';
    import { keepHeapContiguous } from './contiguous-heap.ts';
    import { findHeapBlocks } from './huge-pages.ts';
    const count = () => readFileSync('/proc/self/maps', 'latin1').split('\\n').length;
    const kept = [];
    const grow = () => {
      const before = count();
      for (let at = 0; at < 500; at++) kept.push(new Array(8000).fill(at));
      return count() - before;
    };
    const scattered = grow();
    keepHeapContiguous();
    const contiguous = grow();
    const heap = findHeapBlocks();
    const blocks = await heap?.list();
    for (const block of blocks ?? []) await heap.collapse(block);
    const sum = kept.reduce((sum, values) => values.reduce((a, b) => a + b, sum), 0);
    console.log(JSON.stringify({ scattered, contiguous, blocks: blocks?.length, sum }));`);
  expect(sum).toBe(8000 * 499 * 500);
  if (process.arch === 'x64') expect(contiguous).toBeLessThan(scattered / 4);
  // The second 32 MB have about 15 blocks. Not every kernel can collapse them.
  if (blocks !== undefined) expect(blocks).toBeGreaterThan(4);
});

test('nothing is reserved under a limit on the address space', async () => {
  const grownBytes = await inProcess(
    `import { readFileSync } from 'node:fs';
    import { keepHeapContiguous } from './contiguous-heap.ts';
    const size = () => 4096 * Number.parseInt(readFileSync('/proc/self/statm', 'latin1'));
    const before = size();
    keepHeapContiguous();
    console.log(size() - before);`,
    `ulimit -v ${2 ** 35};`,
  );
  expect(grownBytes).toBeLessThan(2 ** 30);
});
