import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from './clock.ts';
import { systemDisk } from './disk.ts';
import { type KeptMemory, openKeptMemory } from './kept-memory.ts';
import { silentLogger } from './log.ts';
import { systemRandom } from './random.ts';

let root: string;
let place: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-kept-'));
  place = join(root, 'shm');
  fs.mkdirSync(place);
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

async function open(name = 'data'): Promise<KeptMemory> {
  const memory = await openKeptMemory({
    disk: systemDisk,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    folder: join(root, name),
    place,
  });
  if (memory === undefined) throw new Error('nothing is kept');
  return memory;
}

test('memory survives for the next process that opens the folder, and is removed with the folder', async () => {
  const first = await open();
  first.make('one', 8192)?.write('kept', 5000);
  first.close();
  const second = await open();
  const found = Buffer.alloc(4);
  expect([second.list(), second.read('one', found, 5000), found.toString()]).toEqual([
    ['one'],
    4,
    'kept',
  ]);
  second.close();
  fs.rmSync(join(root, 'data'), { recursive: true });
  const other = await open('other');
  expect(fs.readdirSync(place)).toHaveLength(1);
  other.close();
});

test('unrelated files in the tmpfs directory are ignored', async () => {
  fs.writeFileSync(join(place, 'pileus-file'), '');
  fs.symlinkSync('/', join(place, 'pileus-link'));
  fs.mkdirSync(join(place, 'pileus-pipe'));
  // Opening a FIFO would block until it has a writer.
  execFileSync('mkfifo', [join(place, 'pileus-pipe/holder')]);
  fs.mkdirSync(join(place, 'pileus-empty'));
  const memory = await open();
  expect(memory.make('one', 4096)).toHaveLength(4096);
  expect(fs.existsSync('/etc')).toBe(true);
});

test('removal of the tmpfs directory is reported, and mapped memory stays usable', async () => {
  const memory = await open();
  const mapped = memory.make('one', 4096);
  for (const name of fs.readdirSync(place)) fs.rmSync(join(place, name), { recursive: true });
  expect([memory.make('two', 4096), memory.isLost]).toEqual([undefined, true]);
  mapped?.write('still');
  expect(mapped?.toString('latin1', 0, 5)).toBe('still');
  memory.remove('one');
  memory.close();
});

test('a copied folder gets its own memory, and a renamed or linked folder keeps its memory', async () => {
  const original = await open();
  original.make('original', 4096);
  original.close();
  fs.cpSync(join(root, 'data'), join(root, 'copy'), { recursive: true });
  const copy = await open('copy');
  expect(copy.list()).toEqual([]);
  copy.make('copy', 4096);
  copy.close();
  fs.renameSync(join(root, 'data'), join(root, 'renamed'));
  fs.symlinkSync(join(root, 'renamed'), join(root, 'link'));
  for (const name of ['renamed', 'link']) {
    const again = await open(name);
    expect(again.list()).toEqual(['original']);
    again.close();
  }
});
