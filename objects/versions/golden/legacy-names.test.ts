/**
 * Versioned objects as release 9fb59517 left them after failures at each step. Each line of
 * `names-v2.jsonl` has the rows of one name, and what that release listed and served.
 */
import { Buffer } from 'node:buffer';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../../create-service.ts';
import { objectTable, versionTable } from '../../rows/tables.ts';
import { objectSettings } from '../../settings.ts';
import { createMemoryCluster } from '../../testing/memory-cluster.ts';

interface Line {
  readonly id: string;
  /** Null for a delete marker. */
  readonly text: string | null;
  readonly isLatest: boolean;
}

interface Name {
  readonly shape: string;
  readonly rows: readonly { sort: string; meta: string; body: string }[];
  readonly current: string | null;
  readonly listed: readonly Line[];
}

const names: readonly Name[] = fs
  .readFileSync(join(import.meta.dirname, 'names-v2.jsonl'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));

async function open({ rows }: Name, versioning = 'enabled') {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const { tables, blobs } = createMemoryCluster(random, clock);
  const { objects, containers } = createObjectService({
    tables,
    blobs,
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    soleCoordinator: true,
    settings: defaultsOf(objectSettings),
  });
  const { container } = await containers.create({
    account: 'a',
    name: 'box',
    system: { versioning },
  });
  for (const { sort, meta, body } of rows)
    await tables.put(
      { table: sort === 'k' ? objectTable : versionTable, partition: `${container.id}/0`, sort },
      { meta: Buffer.from(meta, 'base64'), bytes: body.length, body: Buffer.from(body) },
    );
  const ref = { container, name: 'k' };
  const read = (choice = {}) =>
    objects.get(ref, choice).then(
      ({ inline }) => String(inline),
      (error) => (isFailure(error, 'missing') ? null : Promise.reject(error)),
    );
  const list = async (limit = 100) => {
    const lines: Line[] = [];
    for (let after = {}, more = true; more;) {
      const page = await containers.listVersions(container, { limit, ...after });
      for (const entry of page.entries) {
        if (entry.prefix !== undefined) continue;
        const { versionId, isLatest, position } = entry;
        lines.push({ id: versionId, text: await read({ versionId }), isLatest });
        after = { nameMarker: 'k', versionMarker: position };
      }
      ({ more } = page);
    }
    return lines;
  };
  return { objects, containers, clock, ref, read, list };
}

const noncurrent = (lines: readonly Line[]) => lines.map((line) => ({ ...line, isLatest: false }));

test('old versions are listed and served unchanged, also after the background cleanup', async () => {
  for (const name of names) {
    const { clock, read, list } = await open(name);
    expect(await read(), name.shape).toBe(name.current);
    expect(await list(), name.shape).toEqual(name.listed);
    expect(await list(1), name.shape).toEqual(name.listed);
    await clock.advance(60_000);
    expect(await list(), name.shape).toEqual(name.listed);
    expect(await read(), name.shape).toBe(name.listed.find((line) => line.isLatest)?.text ?? null);
  }
});

test('a new version keeps all old versions, and revives no deleted one', async () => {
  for (const name of names)
    for (const versioning of ['enabled', 'suspended']) {
      const { objects, ref, list } = await open(name, versioning);
      const { info } = await objects.put({ ...ref, body: Buffer.from('new') });
      const kept = name.listed.filter(({ id }) => id !== info.versionId);
      const made = { id: info.versionId, text: 'new', isLatest: true };
      expect(await list(), name.shape).toEqual([made, ...noncurrent(kept)]);
    }
});

test('versions are deleted one by one, from either end, and no row remains', async () => {
  for (const name of names.filter(({ listed }) => listed.length > 0))
    for (const lines of [name.listed, name.listed.toReversed()]) {
      const { objects, containers, clock, ref, list } = await open(name);
      let left = noncurrent(name.listed);
      for (const { id } of lines) {
        expect((await objects.delete(ref, { versionId: id })).existed, name.shape).toBe(true);
        left = left.filter((line) => line.id !== id);
        expect(noncurrent(await list()), name.shape).toEqual(left);
      }
      await list();
      await clock.advance(60_000);
      const usage = await containers.usage(ref.container);
      expect(usage, name.shape).toEqual({ objects: 0, bytes: 0, versions: 0, versionBytes: 0 });
    }
});
