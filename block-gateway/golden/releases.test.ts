/** What each release has stored (`record-release.ts`) opens, and is the same after cleaning. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import type { RowRef } from '#quorum';
import { smallSettings } from '../testing/engine-fixture.ts';
import { Gateways } from '../testing/gateways.ts';
import { MemoryBackups } from '../testing/memory-backups.ts';
import { reclaim } from '../testing/reclaim.ts';
import type { BackupRecord } from '../volumes/backups/backup-types.ts';

interface Recorded {
  readonly volume: string;
  readonly clone: string;
  readonly digests: Readonly<Record<'first' | 'second' | 'last' | 'cloned', string>>;
  readonly records: Readonly<Record<'first' | 'second', BackupRecord>>;
  readonly rows: readonly (readonly [RowRef, string])[];
  readonly blobs: readonly (readonly [string, string])[];
  readonly backups: readonly (readonly [string, string])[];
}

const bytesOf = (hex: string) => Buffer.from(hex, 'hex');

test.each(['0.1', '0.2', '0.3', '0.4'])('volumes, snapshots and backups of %s', async (name) => {
  const file = fs.readFileSync(join(import.meta.dirname, `releases/${name}.json.gz`));
  const recorded: Recorded = JSON.parse(gunzipSync(file).toString());
  const { volume: id, clone, digests, records } = recorded;
  const cluster = new Gateways({ ...smallSettings, reclaimDeadShare: 0.1 });
  const store = new MemoryBackups();
  for (const [ref, meta] of recorded.rows)
    await cluster.store.tables.put(ref, { meta: bytesOf(meta), bytes: 0, body: bytesOf('') });
  for (const [blob, hex] of recorded.blobs) cluster.store.contents.set(blob, bytesOf(hex));
  for (const [object, hex] of recorded.backups) store.objects.set(object, bytesOf(hex));
  const { volumes } = await cluster.start();
  const digestOf = async (of: string, snapshot?: string) => {
    const opening = snapshot ? volumes.openReadOnly(of, { snapshot }) : volumes.open(of);
    const { volume, release } = await opening;
    const data = Buffer.alloc(volume.sizeBytes);
    await volume.read(0, data.length, data, 0);
    await release();
    return createHash('sha256').update(data).digest('hex');
  };
  const restored = async (record: BackupRecord) =>
    digestOf((await cluster.ended(volumes.restore({ record, store, name, project: 'p' }))).id);
  const contents = async () => ({
    first: await digestOf(id, 'first'),
    second: await digestOf(id, 'second'),
    last: await digestOf(id),
    cloned: await digestOf(clone),
  });

  expect(await contents()).toEqual(digests);
  const { volume, release } = await volumes.open(id);
  await cluster.clock.advance(20_000);
  expect(volume.stats().rewrittenBytes).toBeGreaterThan(0);
  release();
  await cluster.clock.advance(20_000);
  await reclaim(cluster.store);
  expect(await contents()).toEqual(digests);
  expect(await restored(records.first)).toBe(digests.first);
  await cluster.ended(volumes.snapshot(id, { id: 'last' }));
  const next = { id: 'last', volume: id, snapshot: 'last', prefix: 'last', store };
  expect(await restored(records.second)).toBe(digests.second);
  const last = await volumes.backup({ ...next, parent: records.second });
  expect([last.chain, await restored(last)]).toEqual([[], digests.last]);
  await cluster.ended(volumes.close());
});
