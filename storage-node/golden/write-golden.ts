/**
 * Writes a golden device of the current format, once per version. Only store 0's index is kept.
 * Usage: `node storage-node/golden/write-golden.ts device-6 WORKERS`.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  createMetrics,
  MemoryDisk,
  memoryThreads,
  noObservers,
  readWhole,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { openWithWorkers } from '../testing/open-workers.ts';
import { fillGolden, fillGoldenFeed, fillGoldenSlices, goldenSettings } from './golden-content.ts';

const [name, workers = '2'] = process.argv.slice(2);
if (name === undefined || !/^device-\d+$/.test(name)) throw new Error('name a folder: device-N');
const target = join(import.meta.dirname, name);
const disk = new MemoryDisk();
const index = new MemoryIndex();
const { views, close } = await openWithWorkers({
  threads: memoryThreads(Number(workers)),
  hasPeers: false,
  folder: '/device',
  settings: goldenSettings,
  random: seededRandom(1),
  log: silentLogger,
  observers: noObservers,
  metrics: createMetrics(),
  clock: new VirtualClock(),
  disk,
  indexOf: (store) => (store === 0 ? index : new MemoryIndex()),
});
const [device] = views;
if (device === undefined) throw new Error('there is no worker');
await fillGolden(device);
await fillGoldenSlices(device);
const cursor = await fillGoldenFeed(device);
await close();

async function copyOut(folder: string): Promise<void> {
  for (const entry of await disk.list(folder)) {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory) {
      await copyOut(path);
      continue;
    }
    const bytes = await readWhole(disk, path, 16 * 1024 * 1024);
    if (bytes.length === 0) continue;
    const out = join(target, path.slice('/device/'.length));
    await mkdir(dirname(out), { recursive: true });
    await writeFile(out, bytes, { flag: 'wx' });
  }
}

await copyOut('/device');
const page = await index.scan({ from: '', until: '\u{10ffff}', limit: 1000 });
const text = JSON.stringify(page.entries, undefined, 2);
await writeFile(join(target, 'index.json'), `${text}\n`, { flag: 'wx' });
await writeFile(join(target, 'feed-cursor.txt'), cursor ?? '', { flag: 'wx' });
