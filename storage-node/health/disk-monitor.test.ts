// @slow
import { beforeEach, describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { DiskBay, type Slot } from '../testing/disk-bay.ts';

const healthy = { health: 'healthy', isSetAside: false };
const aside = (health: string) => ({ health, isSetAside: true });
const inService = (health: string) => ({ health, isSetAside: false });
const blob = { id: 'a'.repeat(32), hash: 1 };

let bay: DiskBay;
let bad: Slot;
let other: Slot;
let all: Slot[];

beforeEach(async () => {
  bay = new DiskBay();
  [bad, other] = [await bay.add(), await bay.add()];
  all = [bad, other, await bay.add(), await bay.add()];
  await bay.serve(1);
});

describe('a hung disk', () => {
  test('is set aside within 2.5 s, and its requests fail, those in flight included', async () => {
    bad.calls.pause();
    const inFlight = bay.write(bad);
    await bay.clock.advance(1500);
    expect(bad.health()).toEqual(healthy);
    await bay.clock.advance(1000);
    expect(all.map((one) => one.health())).toEqual([aside('hung'), healthy, healthy, healthy]);
    expect(await inFlight).toBe('deadline-passed');
    expect(await bay.write(bad)).toBe('device-aside');
    expect(await bay.write(other)).toBe('ok');
  });

  test('answers `status` before and after detection, with a notice that gives a remedy', async () => {
    await bad.store.status();
    bad.calls.pause();
    const early = bad.store.status();
    await bay.clock.advance(900);
    expect(await early).toMatchObject({ state: 'ok', rows: 2 });
    await bay.serve(2);
    expect(await bad.store.status()).toMatchObject({
      state: 'failed',
      rows: 2,
      disk: { ...aside('hung'), timeouts: 1 },
      notice: expect.stringMatching(/\/dev\/sdb \(serial Z1\) has been hung since .*Remedy: /),
    });
  });

  test('is detected when only its index waits', async () => {
    bad.calls.watch(new Promise(() => {}));
    await bay.serve(29);
    expect(bad.health()).toEqual(healthy);
    await bay.serve(2);
    expect(bad.health()).toEqual(aside('hung'));
  });

  test('gets no more calls however long it hangs', async () => {
    bad.calls.pause();
    await bay.serve(5);
    const { threadsInUse } = bad.calls;
    await bay.serve(20);
    expect(bad.calls.threadsInUse).toBe(threadsInUse);
  });

  test('returns to service automatically, with a longer probation after each relapse', async () => {
    const secondsAway: number[] = [];
    for (let round = 0; round < 3; round++) {
      bad.calls.pause();
      await bay.serve(3);
      bad.calls.resume();
      let seconds = 0;
      for (; bad.health().isSetAside && seconds < 60; seconds++) await bay.serve(1);
      secondsAway.push(seconds);
      expect(await bay.write(bad)).toBe('ok');
    }
    expect(secondsAway).toEqual([5, 10, 20]);
  });

  test('returns on a machine whose disks have all become slow', async () => {
    bad.calls.pause();
    await bay.serve(3);
    for (const { calls } of all) calls.latencyMs = 200;
    bad.calls.resume();
    await bay.serve(6);
    expect(bad.health()).toEqual(healthy);
  });

  test('commits no blob that lost a part while it was set aside', async () => {
    const writer = await bad.store.openBlob(blob, {});
    await writer.append([Buffer.from('first')]);
    bad.calls.pause();
    await bay.serve(3);
    await expect(writer.append([Buffer.from('second')])).rejects.toThrow(withCode('device-aside'));
    bad.calls.resume();
    await bay.serve(6);
    await expect(writer.commit()).rejects.toMatchObject({ kind: 'unreachable' });
    await writer.abort();
    expect(await bad.store.statBlob(blob)).toBeUndefined();
  });

  test('does not block `close`, and is not written to when it recovers', async () => {
    bad.calls.pause();
    await bay.serve(3);
    const closed = bad.store.close();
    await bay.clock.advance(100);
    await closed;
    bad.calls.resume();
    await expect(bad.disk.open('/device/new', 'create')).rejects.toMatchObject({ kind: 'closed' });
  });
});

describe('a failing disk', () => {
  test('is set aside, and returns when it works again', async () => {
    bad.calls.isFailing = true;
    await bay.serve(4);
    expect(bad.health()).toEqual(aside('failing'));
    expect((await bad.store.status()).disk?.ioErrors).toBeGreaterThan(2);
    await bay.serve(10);
    expect(bad.health()).toEqual(aside('failing'));
    bad.calls.isFailing = false;
    await bay.serve(12);
    expect(bad.health()).toEqual(healthy);
    expect(await bay.write(bad)).toBe('ok');
  });

  test('stays in service after a single error', async () => {
    bad.calls.isFailing = true;
    expect(await bay.write(bad)).toBe('disk-error');
    bad.calls.isFailing = false;
    for (let second = 0; second < 6; second++) {
      await bay.serve(1);
      expect(bad.health()).toEqual(healthy);
    }
  });
});

describe('a slow disk', () => {
  beforeEach(() => {
    bad.calls.latencyMs = 400;
  });

  test('is set aside for as long as it is slow', async () => {
    await bay.serve(8);
    for (let second = 0; second < 15; second++) {
      expect(bad.health()).toEqual(aside('slow'));
      await bay.serve(1);
    }
    bad.calls.latencyMs = 10;
    await bay.serve(3);
    expect(bad.health()).toEqual(healthy);
  });

  test('returns to service when another disk hangs', async () => {
    await bay.serve(8);
    other.calls.pause();
    await bay.serve(3);
    expect([bad.health(), other.health()]).toEqual([inService('slow'), aside('hung')]);
  });

  test.each([[[7]], [undefined]])(
    'stays in service while the unusable devices are %j',
    async (unusable) => {
      bay.unusable = unusable;
      await bay.serve(8);
      expect(bad.health()).toEqual(inService('slow'));
    },
  );
});

describe('a hard disk', () => {
  beforeEach(() => {
    bay.hasHardDisks = true;
  });

  test('stays in service while it spins up, and is set aside when it hangs', async () => {
    bad.calls.pause();
    const first = bay.write(bad);
    await bay.serve(12);
    bad.calls.resume();
    expect(await first).toBe('ok');
    for (let second = 0; second < 8; second++) {
      await bay.serve(1);
      expect(bad.health()).toEqual(healthy);
    }
    bad.calls.pause();
    await bay.serve(16);
    expect(bad.health()).toEqual(aside('hung'));
  });

  test.each([3, 5, 14])('is set aside when every call takes %i s', async (seconds) => {
    bad.calls.latencyMs = seconds * 1000;
    await bay.serve(40);
    for (let round = 0; round < 4; round++) {
      await bay.serve(10);
      expect(bad.health().isSetAside).toBe(true);
    }
    bad.calls.latencyMs = 0;
    await bay.serve(30);
    expect(bad.health()).toEqual(healthy);
  });

  test('may spin up every minute', async () => {
    for (let minute = 0; minute < 4; minute++) {
      bad.calls.pause();
      await bay.serve(12);
      expect(bad.health()).toEqual(healthy);
      bad.calls.resume();
      await bay.clock.advance(48_000);
    }
  });

  test.each([
    [6, healthy],
    [0, aside('slow')],
  ])('whose calls take 400 ms behind %i others is %j', async (others, expected) => {
    bad.calls.latencyMs = 400;
    const keepBusy = async () => {
      for (let call = 0; call < 30; call++) await bad.calls.run('sync', 0, async () => {});
    };
    for (let count = 0; count < others; count++) void keepBusy();
    await bay.serve(9);
    expect(bad.health()).toEqual(expected);
  });
});

describe('no disk is set aside', () => {
  test('when all are slow', async () => {
    for (const { calls } of all) calls.latencyMs = 400;
    await bay.serve(12);
    expect(all.map((one) => one.health())).toEqual(all.map(() => healthy));
  });

  test('when all stall, and resume one after the other', async () => {
    for (const { calls } of all) calls.pause();
    await bay.serve(10);
    for (const { calls } of all) {
      calls.resume();
      await bay.clock.advance(100);
    }
    await bay.serve(1);
    for (const { store } of all) expect((await store.status()).disk?.timeouts).toBe(0);
  });

  test('when all hang, although they are reported', async () => {
    for (const { calls } of all) calls.pause();
    await bay.serve(31);
    expect(all.map((one) => one.health())).toEqual(all.map(() => inService('hung')));
  });

  test('without another replica', async () => {
    bay.spareDevices = 0;
    bad.calls.pause();
    await bay.serve(3);
    expect(bad.health()).toEqual(inService('hung'));
    expect(await bad.store.status()).toMatchObject({ state: 'ok', disk: { health: 'hung' } });
  });

  test('beyond what quorums allow', async () => {
    bad.calls.pause();
    await bay.serve(3);
    other.calls.pause();
    await bay.serve(3);
    expect([bad.health(), other.health()]).toEqual([aside('hung'), inService('hung')]);
  });
});
