import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { openDevice, storageNodeSettings } from '#storage-node';
import type { BlobKey, RowWrite } from '#wire';
import { levelIndex } from '../../../storage-node/index/level-index.ts';
import { openLoader } from './bulk-loader.ts';
import { blobBody } from './dataset.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'bulk-loader-'));
afterAll(() => fs.rmSync(folder, { recursive: true, force: true }));

const open = () =>
  openDevice({
    folder,
    settings: { ...defaultsOf(storageNodeSettings), ownFileBytesMin: blobBody.length },
    disk: systemDisk,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  });

function rowOf(at: number): RowWrite {
  const deleted = at % 7 === 0;
  const content = Buffer.from(deleted ? '' : `row ${at}`);
  return {
    key: { table: 'object', partition: `bucket-${at % 2}`, sort: `key-${at}`, hash: at % 2 },
    version: { timeUs: 1000 + at, coordinator: 1, epoch: 1 },
    ...{ deleted, meta: content, body: content, bytes: content.length },
  };
}

const blobOf = (at: number): BlobKey => ({ id: `${at}`.padStart(32, '0'), hash: at });

/** Rows, blobs, aggregates and the statistics of log files. */
async function readIndex() {
  const options = { cacheBytes: 2 ** 20, writeBufferBytes: 2 ** 20, onDamage: expect.unreachable };
  const index = await levelIndex(systemDisk, join(folder, 'index'), options).open();
  const { entries } = await index.scan({ from: 'a', until: 's', limit: 10_000 });
  await index.close();
  return entries.filter(([key]) => /^[abfr]/.test(key));
}

it('writes the same index as a rebuild from the log, and leaves the store writable', async () => {
  await (await open()).close();
  for (const first of [0, 600]) {
    const sizes = { logFileBytes: 64 * 1024, indexWriteBufferBytes: 2 ** 20 };
    const loader = await openLoader({ folder, hasEpochs: true, ...sizes });
    for (let at = first; at < first + 600; at++) {
      loader.addRow(rowOf(at));
      if (at % 100 === 0) loader.addBlobFile(blobOf(at), blobBody);
    }
    await loader.close();
  }
  const device = await open();
  await device.putBlob(blobOf(1), [Buffer.alloc(blobBody.length, 1)], {});
  const { rows, blobs } = await device.status();
  expect({ rows, blobs }).toEqual({ rows: 1200 - 172, blobs: 13 });
  for (const at of [0, 1100])
    expect(blobBody.equals(await device.readBlob(blobOf(at), 0, 4096))).toBe(true);
  expect((await device.readRow(rowOf(601).key, { body: true }))?.body).toEqual(rowOf(601).body);
  await device.close();

  const loaded = await readIndex();
  fs.rmSync(join(folder, 'index'), { recursive: true });
  const rebuilt = await open();
  expect(await rebuilt.status()).toMatchObject({ rows, blobs });
  await rebuilt.close();
  expect(await readIndex()).toEqual(loaded);
});
