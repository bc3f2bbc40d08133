/**
 * Records what a release up to 0.7 leaves after a power loss, with flushed writes in either log:
 * `node block-gateway/golden/record-crash.ts CHECKOUT block-gateway/golden/releases/NAME.json.gz`
 */
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import type * as Head from '../engine/head/head-row.ts';
import type * as Fixture from '../testing/engine-fixture.ts';

const [checkout = '', file = ''] = process.argv.slice(2);
const load = (path: string) => import(resolve(checkout, 'block-gateway', path));
const { EngineFixture, volumeId }: typeof Fixture = await load('testing/engine-fixture.ts');
const { changeHead }: typeof Head = await load('engine/head/head-row.ts');
const page = 4096;

async function record(durability: 'local' | 'replicated') {
  const world = new EngineFixture();
  const { store, disk } = world;
  const content = Buffer.alloc(32 * page);
  await world.addVolume(content.length);
  await changeHead(store.tables, volumeId, (head) => ({ ...head, durability }));
  const volume = await (await world.engine()).open(volumeId);
  // No segment is stored from here on, so that several are only in the log.
  const { put } = store.blobs;
  store.blobs.put = (chunks, options) =>
    chunks[0]?.toString('latin1', 0, 4) === 'PVLB' ? put(chunks, options) : new Promise(() => {});
  for (let count = 1; count <= 20; count++) {
    const at = ((count * 7) % 16) * page;
    await volume.write(at, content.fill(count, at, at + page), at, page);
    await volume.flush();
  }
  const files = new Map<string, Buffer>();
  for (const { name } of await disk.list('/log')) {
    const opened = await disk.open(`/log/${name}`, 'read');
    const bytes = Buffer.alloc(await opened.size());
    await opened.read(bytes, 0);
    files.set(name, bytes);
  }
  const texts = (map: Map<string, Buffer>) =>
    [...map].map(([name, bytes]) => [name, bytes.toString('hex')]);
  return {
    content: content.toString('hex'),
    rows: [...store.rows.values()].map(({ ref, row }) => [ref, row.meta.toString('hex')]),
    blobs: texts(store.contents),
    files: texts(files),
  };
}

const recorded = { local: await record('local'), replicated: await record('replicated') };
fs.writeFileSync(file, gzipSync(JSON.stringify(recorded), { level: 9 }));
