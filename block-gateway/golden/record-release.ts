/**
 * Records what a release stores for an overwritten volume, its snapshot, a clone and two backups:
 * `node block-gateway/golden/record-release.ts CHECKOUT block-gateway/golden/releases/NAME.json.gz`
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import type * as Common from '#common';
import type { MemoryBackups } from '../testing/memory-backups.ts';
import type { MemoryStore } from '../testing/memory-store.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';

const [checkout = '', file = ''] = process.argv.slice(2);
const load = (...paths: string[]) =>
  import(paths.map((path) => resolve(checkout, path)).find(fs.existsSync) ?? checkout);
const testing = (name: string) => `block-gateway/testing/${name}.ts`;
const common: typeof Common = await load('common/index.ts');
const { smallSettings } = await load(testing('engine-fixture'), testing('world'));
const store: MemoryStore = new (await load(testing('memory-store'))).MemoryStore();
const backups: MemoryBackups = new (await load(testing('memory-backups'))).MemoryBackups();
const [page, pages] = [4096, 128];
const random = common.seededRandom(1);
const volumes: VolumesOfGateway = await (
  await load('block-gateway/volumes/volumes.ts')
).createVolumes({
  tables: store.tables,
  blobs: store.blobs,
  disk: new common.MemoryDisk(),
  folder: '/log',
  clock: common.systemClock,
  random,
  settings: { ...smallSettings, idleSealMs: 20 },
  log: common.silentLogger,
  observers: common.noObservers,
  memoryBudget: common.unlimitedMemory,
  metrics: common.createMetrics(),
  gateway: 'gateway-1',
});

/** Returns the digest of the new content. */
async function overwrite(id: string, content: Buffer, count: number): Promise<string> {
  const { volume, release } = await volumes.open(id);
  for (let done = 0; done < count; done++) {
    const at = random.below(pages) * page;
    await volume.write(at, content.fill(random.bytes(4), at, at + page), at, page);
    if (done % 8 === 0) await volume.flush().then(() => common.systemClock.sleep(5));
  }
  release();
  return createHash('sha256').update(content).digest('hex');
}

const content = Buffer.alloc(pages * page);
const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: content.length });
const backUp = async (name: string, more: object = {}) => {
  await volumes.snapshot(id, { id: name });
  const request = { id: name, volume: id, snapshot: name, prefix: name, store: backups };
  return await volumes.backup({ ...request, ...more });
};
const first = await overwrite(id, content, 3 * pages);
const parent = await backUp('first');
const clone = await volumes.create({ name: 'c', project: 'p', from: { volume: id } });
const cloned = await overwrite(clone.id, Buffer.from(content), pages / 2);
const second = await overwrite(id, content, pages);
const record = await backUp('second', { parent });
const last = await overwrite(id, content, pages / 2);
await volumes.close();
const texts = (map: Map<string, Buffer>) =>
  [...map].map(([name, bytes]) => [name, bytes.toString('hex')]);
const recorded = {
  volume: id,
  clone: clone.id,
  digests: { first, second, last, cloned },
  records: { first: parent, second: record },
  rows: [...store.rows.values()].map(({ ref, row }) => [ref, row.meta.toString('hex')]),
  blobs: texts(store.contents),
  backups: texts(backups.objects),
};
fs.writeFileSync(file, gzipSync(JSON.stringify(recorded), { level: 9 }));
