/** Each step of garbage collection by itself. `PROOF.md` has the proof that relies on them. */
import { Readable } from 'node:stream';
import { describe, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { confirmedPurgeFenceScope, emptyDeviceScan, type Row, referenceFenceScope } from '#wire';
import { blobIdOf, CollectorFixture } from '../testing/collector.ts';
import { beginOrResume } from './begin-pass.ts';
import {
  checkDevices,
  checkPrimaries,
  isShortOfSpace,
  raiseReferenceFence,
  readEpoch,
  writeEpoch,
} from './devices.ts';
import { LineSorter } from './line-sorter.ts';
import { findDeletedOwners, ownerNotes } from './orphan-rows.ts';
import { compareReplicas, markReferences, type RootsPage, readRoots } from './roots.ts';
import { type CollectorState, emptyState, type RowPosition, type ScratchFile } from './state.ts';
import { findOrphanBlobs, hasAnyWaited } from './suspects.ts';
import { Tombstones } from './tombstones.ts';

const { start } = CollectorFixture;
const [a, b, c, d] = [blobIdOf(1), blobIdOf(2), blobIdOf(3), blobIdOf(4)];
const fileOf = ({ parts }: CollectorFixture, ...lines: string[]) =>
  parts.scratch.write((add) => add(lines));
const runsOf = (file: ScratchFile | undefined) => (file ? [{ file, level: 0 }] : []);
const linesOf = async ({ parts }: CollectorFixture, file: ScratchFile | undefined) =>
  (await Readable.from(parts.scratch.read(file)).toArray()).flat();
const pagesOf = ({ parts }: CollectorFixture, after?: RowPosition): Promise<RootsPage[]> =>
  Readable.from(readRoots(parts.layout, after)).toArray();

describe('the devices', () => {
  const waits = (words: string) => withCode('reclaim-waits', words);

  test('must not be refilling, moving or unknown', async () => {
    const world = await start();
    const { ring, devices } = world;
    const { layout } = world.parts;
    world.memory(3).beginRefill();
    await expect(checkDevices(layout)).rejects.toThrow(waits('refilled'));
    const after = { ...ring, primaries: (partition: number) => ring.primaries(partition + 1) };
    layout.follow({ ...ring, before: ring, after }, devices);
    await expect(checkDevices(layout)).rejects.toThrow(waits('ring change'));
    const primaries = (partition: number) => [{ id: 0 }, { id: partition === 5 ? 9 : 1 }];
    layout.follow({ ...ring, primaries }, devices);
    expect(() => checkPrimaries(layout)).toThrow(waits('cannot be reached'));
  });

  test('may hold corrupt blobs, unless they could hide a corrupt row', async () => {
    const world = await start();
    const key = await world.store(a);
    const memory = world.memory(world.primariesOf(key.hash)[0] ?? 0);
    memory.damageBlob(key);
    await checkDevices(world.parts.layout);
    const { quarantined } = await memory.survey({ what: 'quarantined', limit: 9 });
    const many = Array.from({ length: 1000 }, () => quarantined).flat();
    vi.spyOn(memory, 'survey').mockResolvedValue({ ...emptyDeviceScan, quarantined: many });
    await expect(checkDevices(world.parts.layout)).rejects.toThrow(waits('too many'));
  });

  test('are short of space below a tenth', async () => {
    const status = { ...(await (await start()).memory(0).status()), totalBytes: 1000 };
    expect([99, 100].map((freeBytes) => isShortOfSpace({ ...status, freeBytes }))).toEqual([
      true,
      false,
    ]);
  });

  test('all store the reference fence, which rises even if it is in the future', async () => {
    const world = await start();
    const { layout, log } = world.parts;
    const raised: number[] = [];
    for (const timeUs of [50, 50, 20]) raised.push(await raiseReferenceFence(layout, timeUs));
    expect([raised, await readEpoch(layout)]).toEqual([[50, 50, 51], 0]);
    expect(await world.fences(referenceFenceScope)).toEqual([51, 51, 51, 51]);
    world.away.add(3);
    await expect(raiseReferenceFence(layout, 60)).rejects.toThrow(withCode('connection-lost'));
    const bug = new TypeError('a bug');
    vi.spyOn(world.memory(2), 'raiseFence').mockRejectedValue(bug);
    await expect(writeEpoch(layout, 1, log)).rejects.toBe(bug);
  });
});

describe('the beginning of a pass', () => {
  async function withSuspect(hasSuspect = true) {
    const world = await start({ orphanGraceMs: 2000 });
    await world.write('p', 's', a);
    if (hasSuspect) Object.assign(world.parts.scratch.state, { suspects: await fileOf(world, b) });
    return world;
  }

  test.each([true, false])('raises the fence, if a blob may have waited (%s)', async (may) => {
    const world = await withSuspect(may);
    const { pass } = await beginOrResume(world.parts);
    const fenceUs = may ? world.clock.nowUs() - 1_000_000 : undefined;
    expect([pass.fenceUs, pass.total]).toEqual([fenceUs, may ? 2 : 1]);
    expect(new Set(await world.fences(referenceFenceScope))).toEqual(new Set([fenceUs ?? 0]));
    expect((await world.saved()).pass).toEqual(pass);
  });

  test('goes on without the fence only if a device is busy', async () => {
    const begin = async (failure: Failure) => {
      const world = await withSuspect();
      vi.spyOn(world.memory(2), 'raiseFence').mockRejectedValue(failure);
      return await beginOrResume(world.parts);
    };
    const busy = new Failure('busy', 'device-read-only', 'Read-only');
    const { pass, unfenced } = await begin(busy);
    expect([pass.fenceUs, unfenced]).toEqual([undefined, busy]);
    await expect(begin(new Failure('unreachable', 'lost', 'Lost'))).rejects.toThrow(
      withCode('lost'),
    );
  });
});

describe('the roots', () => {
  const namesOf = (pages: readonly RootsPage[]) =>
    pages.flatMap(({ position, live }) => live.map(({ sort }) => position.partition + sort));

  test('are read from one agreeing replica, and continue after any position', async () => {
    const world = await start();
    for (const partition of 'pq') for (const sort of '12') await world.write(partition, sort, a);
    await world.write('p', 'deleted');
    const pages = await pagesOf(world);
    const [all, [first]] = [namesOf(pages), pages];
    expect([all.length, world.calls.get('scanRows')]).toEqual([4, 2]);
    expect(pages.filter(({ unchecked }) => unchecked)).toEqual([]);
    const after = async (sort: string) =>
      namesOf(await pagesOf(world, first && { ...first.position, sort }));
    expect(await after('1')).toEqual(all.slice(1));
    expect(namesOf(await pagesOf(world, pages[1]?.position))).toEqual(all.slice(2));
  });

  test('have a tombstone only if exactly the primaries agree on it, and every live version', async () => {
    const { peers } = (await start()).parts.layout;
    const name = { table: 't', partition: 'p', hash: 0 };
    /** A digit is a tombstone of that time, and a letter a live row. The fourth is a handoff. */
    const compare = (copies: string) => {
      const pages = [...copies].map((copy): Row[] => {
        const version = { timeUs: copy.charCodeAt(0), coordinator: 1 };
        const row = { sort: 's', version, meta: Buffer.alloc(0), bytes: 0, bodyLength: 0 };
        return copy === '-' ? [] : [{ ...row, deleted: /\d/.test(copy) }];
      });
      const held = { name, primaries: [0, 1, 2], holders: peers, agreed: false, digest: '' };
      const { live, tombstones } = compareReplicas(held, pages);
      return `${live.length}${tombstones.length}`;
    };
    expect(['111-', '112-', '11-1', '1ab-'].map(compare)).toEqual(['01', '00', '00', '20']);
  });

  test('include all that looks like a blob ID, and stop at an unknown table', () => {
    const found = new Set<string>();
    const marker = {
      referrers: { t: 'nothing' },
      found: (id: string) => void found.add(id),
      drain: async () => undefined,
    } as const;
    const row = { table: 't', partition: 'p', sort: 's', meta: Buffer.from(`${a}${b},${c}010402`) };
    void markReferences(marker, row);
    expect([...found]).toEqual(expect.arrayContaining([a, b, c, `${c}010402`]));
    expect(() => markReferences(marker, { ...row, table: 'constructor' })).toThrow(
      withCode('table-unregistered'),
    );
  });
});

describe('suspects', () => {
  const periods = { orphanGraceMs: 10, orphanKeepMs: 100 };
  const suspects = { name: '1-1', lines: 1, bytes: 1, checksum: 1 };

  test.each<[Partial<CollectorState>, boolean]>([
    [{}, false],
    [{ suspects, summary: { condemned: 0, suspectedMs: 90 } }, true],
    [{ suspects, summary: { condemned: 1, condemnedMs: 1 } }, false],
    [{ suspects, summary: { condemned: 1, condemnedMs: 1 }, isStale: true }, true],
  ])('in the state %j have waited at 100 ms: %s', (state, hasWaited) => {
    expect(hasAnyWaited({ ...emptyState(), ...state }, { startedMs: 100 }, periods)).toBe(
      hasWaited,
    );
  });

  test('advance one by one, each after its own period', async () => {
    const world = await start(periods);
    const { state } = world.parts.scratch;
    await world.clock.advance(100);
    const { pass } = await beginOrResume(world.parts);
    const before = [
      `${a} 1 since 91 0`,
      `${b} 1 condemned 1 0`,
      `${c} 1 condemned 0 0`,
      `${d} 1 since 0 0`,
    ];
    const listed = [
      `${a} 1 size 1`,
      `${b} 1 size 2`,
      `${c} 1 size 4`,
      `${c} 2 size 8`,
      `${d} 1 size 16`,
    ];
    Object.assign(state, { suspects: await fileOf(world, ...before) });
    Object.assign(pass, { fenceUs: 1, blobRuns: runsOf(await fileOf(world, ...listed)) });
    const onRestored = vi.fn();
    await findOrphanBlobs({ ...world.parts, onRestored }, pass);
    expect(await linesOf(world, state.due)).toEqual([before[2]]);
    expect(await linesOf(world, state.suspects)).toEqual([
      before[0],
      before[1],
      `${c} 2 since 100 0`,
      `${d} 1 condemned 100 0`,
    ]);
    expect(state.summary).toEqual({ bytes: 27, condemned: 2, condemnedMs: 1, suspectedMs: 91 });
    expect([onRestored.mock.calls, world.rests > 0]).toEqual([[], true]);
  });
});

test('an owner is gone only if rows still name it, and two passes have missed it', async () => {
  const world = await start();
  const { scratch, rest } = world.parts;
  const { pass } = await beginOrResume(world.parts);
  const sorter = new LineSorter({ scratch, rest, runs: pass.ownerRuns, linesMax: 5 });
  const notes = ownerNotes(sorter);
  for (const key of ['back', 'gone', 'gone', 'new']) notes.named(key);
  notes.found('back');
  expect(sorter.isFull).toBe(false);
  await sorter.spill();
  Object.assign(scratch.state, {
    missingOwners: await fileOf(world, 'back missing', 'gone missing', 'unnamed missing'),
  });
  world.rests = 0;
  await findDeletedOwners(scratch, pass, rest);
  expect(await linesOf(world, scratch.state.missingOwners)).toEqual([
    'gone missing',
    'new missing',
  ]);
  expect([await linesOf(world, pass.goneOwners), world.rests > 0]).toEqual([['gone'], true]);
});

describe('tombstones', () => {
  async function queue(world: CollectorFixture): Promise<Tombstones> {
    const tombstones = new Tombstones(world.parts);
    for (const page of await pagesOf(world)) await tombstones.note(page);
    await tombstones.spill();
    world.calls.clear();
    return tombstones;
  }
  const queued = ({ parts }: CollectorFixture) => parts.scratch.state.tombstones[0]?.count ?? 0;

  test('are queued at their age, and the next one to reach it is noted', async () => {
    const world = await start({ tombstoneAgeMs: 10, reclaimCandidatesMax: 1 });
    await world.write('p', 'a');
    await world.clock.advance(10);
    await world.write('p', 'b');
    const tombstones = new Tombstones(world.parts);
    for (const page of await pagesOf(world)) await tombstones.note(page);
    expect([tombstones.isFull, tombstones.ripeUs]).toEqual([true, world.clock.nowUs() + 10_000]);
    await tombstones.spill();
    expect(queued(world)).toBe(1);
  });

  test('that were written after the digests agreed are compared before they are queued', async () => {
    const world = await start();
    const { hash } = await world.write('p', 'a');
    const memory = world.memory(world.primariesOf(hash)[0] ?? 0);
    vi.spyOn(memory, 'scanRows').mockImplementationOnce(async (request) => {
      await world.write('p', 'b', undefined, [0]);
      return await memory.scanRows(request);
    });
    await queue(world);
    expect(queued(world)).toBe(1);
  });

  /** Their names are so long that the queue has two blocks. */
  async function twoBlocks() {
    const world = await start();
    for (let at = 0; at < 40; at++) await world.write(`p${at}`, 's'.repeat(1000));
    return { world, tombstones: await queue(world) };
  }

  test('are all purged behind both fences, and read again only where digests differ', async () => {
    const { world, tombstones } = await twoBlocks();
    for (let at = 0; at < 20; at++) await world.write(`p${at}`, 'z', a, [0]);
    await tombstones.purgeOldest();
    expect([world.parts.tally.forgottenRows, world.calls.get('scanRows'), world.rests]).toEqual([
      40, 60, 2,
    ]);
    expect(new Set(await world.fences(confirmedPurgeFenceScope))).toEqual(
      new Set([world.clock.nowUs()]),
    );
  });

  test('are left to the next pass if a device rejects the fence', async () => {
    const { world, tombstones } = await twoBlocks();
    const raise = vi.spyOn(world.memory(3), 'raiseFence');
    for (const error of [
      new TypeError('a bug'),
      new Failure('unreachable', 'lost', 'Lost'),
      new Failure('closed', 'closed', 'Closed'),
    ]) {
      raise.mockRejectedValueOnce(error);
      await expect(tombstones.purgeOldest()).rejects.toBe(error);
    }
    raise.mockRejectedValueOnce(new Failure('busy', 'device-read-only', 'Read-only'));
    await tombstones.purgeOldest();
    expect([world.parts.tally.forgottenRows, queued(world)]).toEqual([0, 0]);
  });

  test('of a large partition key are compared and purged in pages', async () => {
    const world = await start();
    for (let at = 1000; at < 2001; at++) await world.write('p', `${at}`);
    const key = await world.write('p', 'last');
    const tombstones = await queue(world);
    const rows = [{ key, version: { timeUs: world.clock.nowUs(), coordinator: 1 } }];
    await world.memory(world.primariesOf(key.hash)[1] ?? 0).survey({ what: 'forget', rows });
    await tombstones.purgeOldest();
    expect([world.parts.tally.forgottenRows, world.calls.get('scanRows')]).toEqual([1001, 12]);
  });

  test('between live rows are compared without reading all of those', async () => {
    const world = await start();
    for (const sort of 'abcdefghijklmnopqrst')
      await world.write('p', sort, 'afr'.includes(sort) ? undefined : a);
    const tombstones = await queue(world);
    await world.write('p', 'z', a, [0]);
    await tombstones.purgeOldest();
    expect([world.parts.tally.forgottenRows, world.calls.get('scanRows')]).toEqual([3, 6]);
  });

  test('that are gone meanwhile leave the queue', async () => {
    const world = await start();
    await world.write('p', 's');
    await queue(world);
    const tombstones = await queue(world);
    expect([await tombstones.purgeOldest(), await tombstones.purgeOldest()]).toEqual([true, true]);
    expect(world.parts.tally.forgottenRows).toBe(1);
  });
});
