import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir, uptime } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Clock, systemClock } from './clock.ts';
import { systemDisk } from './disk.ts';
import { VirtualClock } from './index.ts';
import { type KeptMemory, openKeptMemory } from './kept-memory.ts';
import { silentLogger } from './log.ts';
import { systemRandom } from './random.ts';
import { until } from './testing/until.ts';

let root: string;
let place: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-kept-'));
  place = join(root, 'shm');
  fs.mkdirSync(place);
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

async function open(name = 'data', clock: Clock = systemClock): Promise<KeptMemory> {
  const memory = await openKeptMemory({
    disk: systemDisk,
    clock,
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
  (await open('other')).close();
  const [orphan = ''] = fs.readdirSync(place);
  fs.writeFileSync(join(place, orphan, 'holder-missed'), String(uptime() - 601));
  (await open('other')).close();
  expect(fs.readdirSync(place)).toEqual([]);
});

test.each([
  ['renamed', 'renamed/gateway', false],
  ['moved', 'elsewhere/moved/gateway', true],
])('another cloud that starts keeps the memory of a %s folder', async (_how, to, isMissed) => {
  const first = await open('data/gateway');
  first.make('one', 4096);
  first.close();
  const [memory = ''] = fs.readdirSync(place);
  fs.mkdirSync(join(root, 'elsewhere'));
  fs.renameSync(join(root, 'data'), join(root, to, '..'));
  (await open('other')).close();
  expect(fs.existsSync(join(place, memory, 'holder-missed'))).toBe(isMissed);
  const second = await open(to);
  expect([second.list(), second.wasLost]).toEqual([['one'], false]);
  second.close();
});

test('a renamed folder does not start while its old process holds the memory, but a copy does', async () => {
  const old = await open();
  old.make('one', 4096);
  fs.renameSync(join(root, 'data'), join(root, 'renamed'));
  const clock = new VirtualClock();
  let outcome: unknown;
  const note = (result: unknown) => {
    outcome = result;
  };
  open('renamed', clock).then(note, note);
  await until(() => clock.advance(30_000).then(() => outcome !== undefined));
  expect(outcome).toMatchObject({ code: 'memory-held' });
  fs.cpSync(join(root, 'renamed'), join(root, 'copy'), { recursive: true });
  const copy = await open('copy');
  old.close();
  const again = await open('renamed');
  expect([copy.list(), again.list()]).toEqual([[], ['one']]);
  for (const memory of [copy, again]) memory.close();
});

test.each([true, false])('deleted memory counts as lost only in the same boot (%s)', async (is) => {
  const first = await open();
  first.make('one', 4096);
  first.close();
  for (const name of fs.readdirSync(place)) fs.rmSync(join(place, name), { recursive: true });
  if (!is) fs.utimesSync(join(root, 'data/memory'), 1, 1);
  const second = await open();
  expect(second.wasLost).toBe(is);
  second.close();
});

test('memory that a clean stop has removed does not count as lost', async () => {
  (await open()).close();
  expect(fs.readdirSync(place)).toEqual([]);
  const second = await open();
  expect(second.wasLost).toBe(false);
  second.close();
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
