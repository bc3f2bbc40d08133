/** Failures that LevelDB and its binding hide are reported. */
import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ifThere, randomHex, seededRandom, systemDisk } from '#common';
import { IndexCompaction } from '../store/index-compaction.ts';
import { Ledger } from '../store/ledger.ts';
import type { IndexStore } from './index-store.ts';
import { levelIndex } from './level-index.ts';

async function withIndex(
  work: (index: IndexStore, folder: string) => Promise<void>,
  written?: string,
) {
  const folder = fs.mkdtempSync(join(os.tmpdir(), 'pileus-index-'));
  if (written !== undefined) fs.cpSync(written, folder, { recursive: true });
  const options = { onDamage: () => {}, cacheBytes: 1e6, writeBufferBytes: 1e6 };
  const index = await levelIndex(systemDisk, folder, options).open();
  try {
    await work(index, folder);
  } finally {
    await index.close();
    fs.rmSync(folder, { recursive: true });
  }
}

test('an index that an earlier version wrote opens', () =>
  withIndex(
    async (index) => {
      // `row b` was deleted, and `row c` is only in LevelDB's write-ahead log.
      const found = await index.lookUp(['row a', 'row b', 'row ü', 'row c']);
      expect(found).toEqual(['first', undefined, 'wide ÿ', 'in the log']);
    },
    join(import.meta.dirname, 'golden'),
  ));

test('the index gives back the space of deleted entries, in steps', () =>
  withIndex(async (index) => {
    const keys = Array.from({ length: 50_000 }, (_, at) => `r${(at * 7919) % 50_000}`);
    const random = seededRandom(1);
    const ledger = new Ledger();
    const compaction = new IndexCompaction(index, ledger);
    await index.apply(new Map(keys.map((key) => [key, randomHex(random, 16)])));
    await index.compact('a', 'z');
    const fullBytes = index.sizeBytes;
    expect(compaction.isDue).toBe(false);
    await index.apply(new Map(keys.slice(25_000).map((key) => [key, undefined])));
    ledger.dropped.records = 25_000;
    let steps = 0;
    for (; compaction.isDue; steps++) await compaction.step();
    expect(steps).toBe(2);
    expect(index.sizeBytes).toBeLessThan(0.6 * fullBytes);
    expect(await index.lookUp(keys.slice(24_999, 25_001))).toEqual([expect.any(String), undefined]);
  }));

test('a flush fails if the memtable could not be written', () =>
  withIndex(async (index, folder) => {
    await index.apply(new Map([['a', '1']]));
    await index.flush();
    await index.apply(new Map([['b', '2']]));
    // A folder blocks the name of the next write-ahead log.
    const last = Math.max(...fs.readdirSync(folder).map((name) => Number.parseInt(name, 10) || 0));
    const inTheWay = Array.from({ length: 50 }, (_, at) =>
      join(folder, `${String(last + 1 + at).padStart(6, '0')}.log`),
    );
    for (const path of inTheWay) fs.mkdirSync(path);
    await expect(index.flush()).rejects.toMatchObject({ kind: 'unreachable', code: 'disk-error' });
    for (const path of inTheWay) fs.rmdirSync(path);
    await index.flush();
    expect(await index.lookUp(['b'])).toEqual(['2']);
  }));

test('calls wait while the index is reopened, and keep their order', () =>
  withIndex(async (index) => {
    await index.apply(new Map([['a', '1']]));
    const range = { from: 'a', until: 'z', limit: 9 };
    const [, found, page] = await Promise.all([
      index.reopen().then(() => index.apply(new Map([['c', '3']]))),
      index.lookUp(['a']),
      index.scan(range, 'b'),
      index.apply(new Map([['b', '2']])),
    ]);
    expect(found).toEqual(['1']);
    expect(page).toEqual({ entries: [['a', '1']], beside: undefined, cut: false });
    expect(await index.lookUp(['b', 'c'])).toEqual(['2', '3']);
  }));

test('a scan in flight ends before the index is reopened', () =>
  withIndex(async (index) => {
    await index.apply(new Map(Array.from({ length: 3000 }, (_, at) => [`r${at}`, '1'])));
    const range = { from: 'a', until: 'z', limit: 9000 };
    const [page] = await Promise.all([index.scan(range), index.reopen()]);
    expect(page.entries).toHaveLength(3000);
  }));

test('calls fail while the index cannot be reopened, and the first one after that succeeds', () =>
  withIndex(async (index, folder) => {
    await index.apply(new Map([['a', '1']]));
    const [current, away] = [join(folder, 'CURRENT'), join(folder, 'away')];
    fs.renameSync(current, away);
    const failed = { status: 'rejected', reason: { code: 'disk-error' } };
    const results = await Promise.allSettled([index.reopen(), index.lookUp(['a'])]);
    expect(results).toMatchObject([failed, failed]);
    await expect(index.lookUp(['a'])).rejects.toMatchObject(failed.reason);
    fs.renameSync(away, current);
    expect(await index.lookUp(['a'])).toEqual(['1']);
  }));

test('tables are not mapped into memory, and few keep a descriptor', () =>
  withIndex(async (index, folder) => {
    const keys = Array.from({ length: 80 }, (_, at) => `row ${100 + at}`);
    for (const key of keys) {
      await index.apply(new Map([[key, key]]));
      await index.flush();
    }
    expect(await index.lookUp(keys)).toEqual(keys);
    expect(fs.readdirSync(folder).filter((name) => name.endsWith('.ldb'))).toHaveLength(80);
    expect(fs.readFileSync('/proc/self/maps', 'utf8')).not.toContain(folder);
    const open = fs
      .readdirSync('/proc/self/fd')
      .map((name) => ifThere(() => fs.readlinkSync(`/proc/self/fd/${name}`)));
    const tables = open.filter((path) => path?.startsWith(folder) && path.endsWith('.ldb'));
    expect(tables.length).toBeLessThanOrEqual(64);
  }));
