/** The blobs that a head names, for garbage collection and for deletion. Rows are made by hand. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { headerCrc } from '../engine/encoding.ts';
import { type CheckpointRef, encodeHead, headRef, type VolumeHead } from '../engine/head/head.ts';
import { encodeCheckpoint } from '../engine/map/checkpoint-format.ts';
import { encodePin, listPins, type Pin } from '../engine/points/pin-rows.ts';
import { checkpointBlobId, segmentBlobId, tailBlobId } from '../engine/segments/blob-names.ts';
import { deleteUnpinnedBlobs, deleteVolumeBlobs } from '../engine/segments/deletion.ts';
import { EngineFixture, volumeId } from '../testing/engine-fixture.ts';
import { volumeReferrers } from './references.ts';

const parent = '7f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';
const segment = (number: number, epoch = 1, volume = volumeId) =>
  segmentBlobId({ volume, number, epoch });
const tail = (number: number, index: number) => tailBlobId(volumeId, number, 1, index);
const part = (serial: number, at: number, epoch = 1) =>
  checkpointBlobId(volumeId, { epoch, serial }, at);
const none = Buffer.alloc(0);
const open = { tail: [{ epoch: 1, first: 1 }] };
const closed = (first: number) => ({ tail: [{ epoch: 1, first, end: first + 1 }] });

function start() {
  const world = new EngineFixture();
  const { tables, contents } = world.store;
  const setHead = (fields: Partial<VolumeHead> = {}) => {
    const head = {
      id: volumeId,
      name: 'v',
      project: 'p',
      sizeBytes: 4096,
      createdUs: 0,
      state: 'ready',
      durability: 'local',
      epoch: 1,
      gateway: '',
      tail: [],
    } as const;
    return tables.put(headRef(volumeId), {
      meta: encodeHead({ ...head, ...fields }),
      bytes: 0,
      body: none,
    });
  };
  const setPin = (id: string, fields: Partial<Pin>) => {
    const pin = {
      id,
      volume: volumeId,
      name: '',
      state: 'live',
      sizeBytes: 4096,
      createdUs: 0,
      border: 1,
      tail: [],
    } as const;
    const meta = encodePin({ ...pin, ...fields });
    return tables.put(
      { table: 'volume-pin', partition: volumeId, sort: id },
      { meta, bytes: 0, body: none },
    );
  };
  /** Stores two parts of two segments each, from `100 * serial` on. The last is the parent's. */
  const checkpointOf = (serial: number, volume?: string): CheckpointRef => {
    for (const at of [0, 1]) {
      const segments = [2 * at, 2 * at + 1].map((slot) => {
        const number = 100 * serial + slot;
        const owner = slot === 3 ? parent : undefined;
        return {
          slot,
          number,
          owner,
          epoch: 1,
          blobId: segment(number),
          death: 0,
          headerBytes: 0,
          dataBytes: 0,
        };
      });
      const identity = { volumeId: volume ?? volumeId, epoch: 1, serial };
      const bytes = Buffer.concat(
        [
          ...encodeCheckpoint(identity, { segments, map: { regions: new Map(), extents: 0 } }),
        ].flat(),
      );
      bytes.writeUInt32LE(at, 48);
      bytes.writeUInt32LE(headerCrc(bytes.subarray(0, 64), 60), 60);
      contents.set(checkpointBlobId(identity.volumeId, identity, at), bytes);
    }
    return { epoch: 1, serial, parts: 2, bytes: 0, next: 1, ...(volume && { volume }) };
  };
  const store = (...ids: string[]) => {
    for (const id of ids) contents.set(id, none);
  };
  return { world, tables, contents, setHead, setPin, checkpointOf, store };
}

describe('garbage collection', () => {
  async function foundBy(
    { world }: ReturnType<typeof start>,
    table = 'volume',
    drain = async () => undefined,
  ) {
    const found = new Set<string>();
    const referrer = volumeReferrers(world.store)[table];
    if (typeof referrer === 'function')
      await referrer(
        { table, partition: volumeId, sort: 'p', meta: none },
        (id) => found.add(id),
        drain,
      );
    return (...ids: string[]) => ids.map((id) => Number(found.has(id))).join('');
  }

  test('keeps the checkpoints of the head, its past and its pins, with all their segments', async () => {
    const volume = start();
    const [history, abandoned] = [
      [{ atUs: 0, checkpoint: volume.checkpointOf(20), ...closed(20) }],
      [closed(40)],
    ];
    const retired = [30, 31].map((serial) => volume.checkpointOf(serial));
    await volume.setHead({ checkpoint: volume.checkpointOf(1), history, abandoned, retired });
    for (const n of [50, 70])
      await volume.setPin(`p${n}`, { checkpoint: volume.checkpointOf(n), ...closed(n) });
    const drain = vi.fn(async () => undefined);
    const has = await foundBy(volume, 'volume', drain);
    const kept = [
      ...[100, 103, 2003, 20, 40, 50, 70, 7003].map((n) => segment(n)),
      part(20, 1),
      part(31, 1),
    ];
    expect([has(...kept), drain.mock.calls.length]).toEqual(['1111111111', 8]);
    // Checkpoints that are about to be written count too.
    expect(has(part(4, 67), part(4, 68), part(5, 0))).toBe('100');
  });

  test('keeps a window after each run, and the copies that later epochs made of its own', async () => {
    const volume = start();
    const runs = [
      { volume: parent, epoch: 1, first: 1, end: 2 },
      { epoch: 1, first: 20, end: 21 },
    ];
    await volume.setHead({ epoch: 2, tail: runs });
    volume.store(`${segment(20)}.0`);
    const has = await foundBy(volume);
    expect(has(segment(1, 1, parent), segment(1, 2, parent), `${segment(20)}.0`)).toBe('100');
    expect(has(segment(28, 2), segment(29), segment(20, 3))).toBe('100');
  });

  test.each([
    ['segment', segment(8)],
    ['copy', segment(8, 2)],
    ['journal', `${segment(8)}.0`],
    ['write log', tail(8, 0)],
  ])('finds the end of an open run by its last %s', async (_, id) => {
    const volume = start();
    await volume.setHead({ epoch: 2, ...open });
    const logs = [`${segment(1)}.0`, `${segment(1)}.1`, tail(1, 0), tail(1, 1)];
    const beyond = [segment(17), `${segment(1, 2)}.0`];
    volume.store(id, ...logs, ...beyond);
    const has = await foundBy(volume);
    expect(has(segment(16), ...logs, tail(1, 2), tail(1, 3), ...beyond)).toBe('111111000');
  });

  test('finds a segment a whole window after the last', async () => {
    const volume = start();
    await volume.setHead(open);
    volume.store(segment(8));
    expect((await foundBy(volume))(segment(16))).toBe('1');
  });

  test('walks a pin by its own row only after the head is gone', async () => {
    const volume = start();
    await volume.setPin('p', closed(50));
    expect([
      (await foundBy(volume))(segment(50)),
      (await foundBy(volume, 'volume-pin'))(segment(50)),
    ]).toEqual(['0', '1']);
    await volume.setHead();
    expect((await foundBy(volume, 'volume-pin'))(segment(50))).toBe('0');
  });

  test.each<[Partial<VolumeHead>, Partial<Pin> | undefined, boolean]>([
    [{}, undefined, false],
    [{ state: 'deleting' }, undefined, true],
    [{ state: 'creating', hold: 'h' }, undefined, true],
    [{ state: 'creating' }, undefined, false],
    [{ hold: 'h' }, undefined, false],
    [{}, {}, false],
    [{}, { isDraft: true }, true],
    [{}, { state: 'ending' }, true],
  ])('accepts a missing part with the head %j and the pin %j: %s', async (head, pin, accepts) => {
    const volume = start();
    const checkpoint = volume.checkpointOf(1);
    volume.contents.delete(part(1, 1));
    await volume.setHead({ ...head, ...(pin === undefined && { checkpoint }) });
    if (pin !== undefined) await volume.setPin('p', { ...pin, checkpoint });
    const outcome = await foundBy(volume).then(
      (has) => has(segment(101)),
      ({ kind }) => kind,
    );
    expect(outcome).toBe(accepts ? '1' : 'corrupt');
  });

  test.each<[string, number, Partial<VolumeHead>]>([
    ['a checkpoint after its runs were counted', 2, closed(50)],
    ['a revert after its pins were listed', 3, { ...closed(50), revertedBy: 'r' }],
  ])('reads a volume again after %s', async (_, atRead, changed) => {
    const volume = start();
    await volume.setHead();
    const { get } = volume.tables;
    let reads = 0;
    volume.tables.get = async (ref) => {
      if (++reads === atRead) await volume.setHead(changed);
      return await get(ref);
    };
    expect((await foundBy(volume))(segment(50))).toBe('1');
  });

  test('reads a volume again if its checkpoint was replaced, but not for ever', async () => {
    const volume = start();
    const replace = async (serial: number) => {
      volume.contents.clear();
      await volume.setHead({ checkpoint: volume.checkpointOf(serial) });
    };
    await replace(1);
    let [serial, last] = [1, 2];
    const drain = async () => void (serial < last && (await replace(++serial)));
    expect((await foundBy(volume, 'volume', drain))(segment(203))).toBe('1');
    last = 99;
    await expect(foundBy(volume, 'volume', drain)).rejects.toThrow(withCode('reclaim-waits'));
  });
});

describe('deletion', () => {
  async function deleter() {
    const volume = start();
    const engine = await volume.world.engine();
    onTestFinished(() => engine.close());
    const deleted: string[] = [];
    vi.spyOn(volume.world.store.blobs, 'delete').mockImplementation(async (id) => {
      deleted.push(id);
      volume.contents.delete(id);
    });
    const run = (createdUs = 0) => deleteVolumeBlobs(engine.context, { id: volumeId, createdUs });
    return { ...volume, context: engine.context, deleted, run };
  }
  const downFrom = (last: number) => Array.from({ length: last }, (_, at) => last - at);

  test('spares a new volume with the same ID, and one that has pins', async () => {
    const { setHead, setPin, deleted, run } = await deleter();
    await setHead(closed(1));
    await expect(run(5)).rejects.toThrow(withCode('volume-missing'));
    await setPin('p', {});
    expect([await run(), deleted]).toEqual([false, []]);
  });

  test("takes its own segments and then its own checkpoints, and nothing of its parent's", async () => {
    const { setHead, checkpointOf, deleted, run } = await deleter();
    const runs = [
      { volume: parent, epoch: 1, first: 1, end: 2 },
      { epoch: 1, first: 2, end: 4 },
    ];
    const abandoned = [{ checkpoint: checkpointOf(2), ...closed(9) }, { tail: [] }];
    const history = [{ atUs: 0, checkpoint: checkpointOf(3), tail: [] }];
    await setHead({
      epoch: 3,
      checkpoint: checkpointOf(1, parent),
      tail: runs,
      abandoned,
      history,
      retired: [checkpointOf(4)],
    });
    // A stray checkpoint of its own has the same serial as the parent's.
    checkpointOf(1);
    expect(await run()).toBe(true);
    const segments = [200, 201, 202, 3, 2, 9].map((number) => segment(number));
    expect(deleted).toEqual([
      ...segments,
      ...[2, 3, 4].flatMap((serial) => [part(serial, 1), part(serial, 0)]),
    ]);
  });

  test.each(['local', 'replicated'] as const)(
    'takes an open run in reverse (%s)',
    async (durability) => {
      const { setHead, store, contents, deleted, run } = await deleter();
      await setHead({ epoch: 2, durability, ...open });
      store(segment(8), segment(17), `${segment(9)}.0`);
      await run();
      expect(deleted).toEqual(
        downFrom(15).flatMap((number) => [segment(number), segment(number, 2)]),
      );
      expect(contents.has(`${segment(9)}.0`)).toBe(durability === 'local');
    },
  );

  test.each([
    ['corrupt', true],
    ['missing', true],
    ['unreachable', false],
  ] as const)('goes on after a part that is %s: %s', async (kind, goesOn) => {
    const { world, setHead, checkpointOf, run } = await deleter();
    await setHead({ checkpoint: checkpointOf(1) });
    vi.spyOn(world.store.blobs, 'read').mockRejectedValue(new Failure(kind, 'failed', 'Failed'));
    expect(await run().catch(() => false)).toBe(goesOn);
  });

  test('counts the pinned segments of every run, and every checkpoint, as kept', async () => {
    const { setHead, setPin, checkpointOf, contents, context, tables } = await deleter();
    const runs = [1, 2, 4].flatMap((number) => closed(number).tail);
    for (const { first } of runs) contents.set(segment(first), Buffer.alloc(first));
    await setHead({ state: 'gone', tail: runs, checkpoint: { ...checkpointOf(2), bytes: 10 } });
    await setPin('p', { border: 3, checkpoint: { ...checkpointOf(1), bytes: 100 } });
    const pins = await listPins(tables, volumeId);
    expect(await deleteUnpinnedBlobs(context, { id: volumeId, createdUs: 0 }, pins)).toBe(113);
  });

  test('is repeated without reading a part that is gone', async () => {
    const { world, setHead, checkpointOf, contents, run } = await deleter();
    await setHead({ checkpoint: checkpointOf(1) });
    contents.delete(part(1, 1));
    const stat = vi.spyOn(world.store.blobs, 'stat');
    expect([await run(), stat.mock.calls]).toEqual([true, [[part(1, 0)]]]);
  });
});
