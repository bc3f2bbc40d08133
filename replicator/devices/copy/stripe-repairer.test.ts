import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { fragmentId } from '#quorum';
import type { BlobKey } from '#wire';
import type { FragmentTask } from '../machines/protocol.ts';
import { failures, ScriptedRepair } from '../testing/scripted-repair.ts';

const code = { k: 2, m: 2 };
const all = [0, 1, 2, 3, 4, 5];

/** Places 0 to 3 are the primaries of the fragments, and 4 and 5 the handoffs. */
class Stripe extends ScriptedRepair {
  private blob: BlobKey = { id: '', hash: 0 };
  private places: number[] = [];
  private readonly fragments: Buffer[] = [];

  /** `layout` has a word for each place, with the fragments that it holds, as in `0 1 - 3 2`. */
  static async of(layout: string): Promise<Stripe> {
    const stripe = new Stripe();
    await stripe.store(layout.split(' '));
    return stripe;
  }

  device = (place: number) => this.places[place] ?? -1;
  memory = (place: number) => this.world.memory(this.device(place));
  key = (index: number) => ({ ...this.blob, id: fragmentId(this.blob.id, index) });

  repair(task: Partial<FragmentTask> = {}) {
    const whole = { kind: 'fragments', partition: 0, devices: all } as const;
    return this.stripes.repair({ ...whole, away: [], ...task }, this.stop.signal);
  }

  without = (...places: number[]) => ({
    devices: all.filter((device) => !places.map(this.device).includes(device)),
    away: places.map(this.device),
  });

  heal(index: number) {
    const [peer] = this.layout.peersOf([this.device(index)]);
    return peer && this.stripes.heal(peer, this.key(index), this.stop.signal);
  }

  put(place: number, index: number) {
    return this.memory(place).putBlob(this.key(index), this.fragments.slice(index, index + 1), {});
  }

  /** Adds the first fragments of a blob with the same hash, which is listed earlier. */
  async addTwin(fragments = 3, number = 0): Promise<void> {
    for (const [index, bytes] of this.fragments.slice(0, fragments).entries()) {
      const { id, hash } = this.key(index);
      const twin = `${number}`.padStart(32, '0') + id.slice(32);
      await this.memory(index).putBlob({ id: twin, hash }, [bytes], {});
    }
  }

  beginRingChange(): void {
    const { ring } = this.world;
    this.layout.follow({ ...ring, before: { ...ring, devices: [] }, after: ring }, this.devices);
  }

  /** A letter for each place names its machine. The primaries stay. */
  spread(machines: string): void {
    const { ring } = this.world;
    const devices = ring.devices?.map(
      (one, id) => one && { ...one, zone: 1, ip: machines.charAt(this.places.indexOf(id)) },
    );
    const rows = [0, 1, 2, 3].map((place) => Uint16Array.of(this.device(place)));
    this.layout.follow({ ...ring, devices: devices ?? [], tables: [{ rows }] }, this.devices);
  }

  async held(): Promise<string> {
    const lists = await Promise.all(all.map((at) => this.memory(at).listBlobs({ limit: 9 })));
    const indexes = (blobs: readonly BlobKey[]) =>
      [0, 1, 2, 3].filter((index) => blobs.some(({ id }) => id === this.key(index).id));
    return lists.map((blobs) => indexes(blobs).join('') || '-').join(' ');
  }

  private async store(words: readonly string[]): Promise<void> {
    const { id } = await this.world.cluster().blobs.put([Buffer.alloc(100, 'coded')], { code });
    this.blob = this.world.blobKey(id);
    const owners = this.layout.fragmentOwners(code, this.blob.hash).map((one) => one?.device ?? -1);
    this.places = [...new Set([...owners, ...all])];
    await nextTurn();
    for (const index of owners.keys()) {
      this.fragments.push(await this.memory(index).readBlob(this.key(index), 0, 1000));
      await this.memory(index).deleteBlob(this.key(index));
    }
    for (const [place, word] of words.entries())
      for (const index of word.replace('-', '')) await this.put(place, Number(index));
  }
}

const whole = '0 1 2 3 - -';
const clean = { behind: [], irreparable: [], lacking: 0, unsettled: 0 };

test.each([
  ['0 1 - -', { rebuilt: 2, blobs: 2, handedBack: 0 }],
  ['0 1 - - 23 2', { rebuilt: 0, blobs: 2, handedBack: 3 }],
  ['0 1 2 3 0', { rebuilt: 0, blobs: 0, handedBack: 1 }],
])('the fragments %s end on their primaries alone', async (layout, tally) => {
  const stripe = await Stripe.of(layout);
  expect(await stripe.repair()).toMatchObject(clean);
  expect(await stripe.held()).toBe(whole);
  expect(stripe.tally).toMatchObject({ ...tally, movedBytes: 0 });
  expect(stripe.count('sleep')).toBe(0);
});

test('handoffs keep the fragments that the running wave moves', async () => {
  const stripe = await Stripe.of('0 1 2 - 3');
  stripe.beginRingChange();
  await stripe.repair();
  expect(await stripe.held()).toBe('0 1 2 3 3 -');
  expect(stripe.tally.movedBytes).toBeGreaterThan(0);
});

test('a wave keeps no other fragment from being handed back', async () => {
  const stripe = await Stripe.of('0 1 2 - 3');
  const { ring } = stripe.world;
  stripe.layout.follow({ ...ring, before: ring, after: ring }, stripe.devices);
  await stripe.repair();
  expect(await stripe.held()).toBe(whole);
});

test.each([
  ['beside a fragment whose primary is full', '0 1 23 - 2', '0 1 23 - 2 -'],
  ['alone', '0 1 2 - 2 3', '0 1 2 - - 3'],
])(
  'a former copy stays only while it disperses the blob: the new one is %s',
  async (_, layout, kept) => {
    const stripe = await Stripe.of(layout);
    stripe.memory(3).setState('full');
    await stripe.repair();
    expect(await stripe.held()).toBe(kept);
    stripe.memory(3).setState('ok');
    await stripe.repair();
    expect(await stripe.held()).toBe(whole);
  },
);

test.each([
  ['aabcab', '0 1 2 - 3 0', '0 1 2 - 3 0'],
  ['aabcba', '0 1 2 - 03 2', '0 1 2 - 3 -'],
])('on the machines %s, it stays only if one has more than m', async (machines, layout, kept) => {
  const stripe = await Stripe.of(layout);
  stripe.spread(machines);
  stripe.memory(3).setState('full');
  await stripe.repair();
  expect(await stripe.held()).toBe(kept);
});

test('a fragment that moves to a full device holds up its wave', async () => {
  const stripe = await Stripe.of('0 1 2 - 3');
  stripe.beginRingChange();
  stripe.memory(3).setState('full');
  expect(await stripe.repair()).toMatchObject({ unsettled: 1 });
});

test('a replicated blob is left alone', async () => {
  const stripe = await Stripe.of('-');
  const { id, hash } = stripe.key(0);
  await stripe.memory(4).putBlob({ id: id.slice(0, 32), hash }, [Buffer.alloc(1)], {});
  expect(await stripe.repair()).toMatchObject(clean);
  expect(stripe.count('statBlob')).toBe(0);
});

test.each(['corrupt', 'away', 'disconnected'])(
  'a handoff keeps its fragment while the primary is %s',
  async (state) => {
    const stripe = await Stripe.of('0 1 2 3 3');
    if (state === 'corrupt') stripe.memory(3).damageBlob(stripe.key(3));
    if (state === 'away') stripe.world.away.add(stripe.device(3));
    if (state === 'disconnected') stripe.disconnect(stripe.device(3));
    const { unsettled } = await stripe.repair(state === 'away' ? stripe.without(3) : {});
    expect([await stripe.held(), unsettled]).toEqual(['0 1 2 3 3 -', Number(state === 'away')]);
    expect(stripe.count('wait 0')).toBe(1);
  },
);

test('a handoff that cannot be reached does not keep the others from being emptied', async () => {
  const stripe = await Stripe.of('0 1 2 3 3 3');
  stripe.fail(`deleteBlob ${stripe.device(4)}`);
  expect(await stripe.repair()).toMatchObject(clean);
  expect(await stripe.held()).toBe('0 1 2 3 3 -');
});

test('a fragment is reconstructed if its copy on a handoff is corrupt or has gone', async () => {
  const stripe = await Stripe.of('0 1 - - 2 3');
  stripe.memory(4).damageBlob(stripe.key(2));
  stripe.before.set(`readBlob ${stripe.device(5)}`, () =>
    stripe.memory(5).deleteBlob(stripe.key(3)),
  );
  await stripe.repair();
  expect([await stripe.held(), stripe.tally.rebuilt]).toEqual([whole, 2]);
});

test('a fragment that has arrived since the listing is not copied', async () => {
  const stripe = await Stripe.of('0 1 2');
  stripe.before.set(`statBlob ${stripe.device(3)}`, () => stripe.put(3, 3));
  expect(await stripe.repair()).toMatchObject(clean);
  expect(stripe.count('readBlob')).toBe(0);
});

test('a device that is being refilled gets its fragment', async () => {
  const stripe = await Stripe.of('0 1 2');
  stripe.world.replace(stripe.device(3));
  expect(await stripe.repair()).toMatchObject(clean);
  expect(stripe.tally.rebuilt).toBe(1);
});

test.each(['statBlob', 'putBlob'])('a failed %s leaves the primary behind', async (method) => {
  const stripe = await Stripe.of('0 1 2');
  stripe.fail(`${method} ${stripe.device(3)}`);
  if (method === 'putBlob') stripe.fail(`openBlob ${stripe.device(3)}`);
  const behind = [stripe.device(3)];
  const result = { ...clean, behind, lacking: 1, unsettled: 1, needsCoordinator: true };
  expect(await stripe.repair()).toMatchObject(result);
  expect(stripe.tally).toMatchObject({ rebuilt: 0, blobs: 0 });
});

test('a full device gets no second fragment, and holds up no wave in which it stays', async () => {
  const stripe = await Stripe.of('0 1 2');
  await stripe.addTwin();
  stripe.fail(`statBlob ${stripe.device(3)}`, failures.full);
  expect(await stripe.repair()).toMatchObject({ lacking: 2, unsettled: 0 });
  expect(stripe.count('statBlob')).toBe(1);
});

test('a write in flight gets time to finish', async () => {
  const stripe = await Stripe.of('0');
  stripe.before.set('sleep', () => stripe.put(1, 1));
  expect(await stripe.repair()).toMatchObject(clean);
  expect(await stripe.held()).toBe(whole);
});

test('the last fragment of a blob is reported, and still moves to its primary', async () => {
  const stripe = await Stripe.of('- - - - 3');
  const { irreparable, ...counts } = await stripe.repair();
  expect(counts).toMatchObject({ behind: [], lacking: 0, unsettled: 0 });
  expect([irreparable.length, await stripe.held()]).toEqual([1, '- - - 3 - -']);
});

test('incomplete blobs wait together, and each is reported once', async () => {
  const stripe = await Stripe.of('0');
  await stripe.addTwin(1);
  const { irreparable } = await stripe.repair();
  expect([irreparable.length, stripe.count('sleep')]).toEqual([2, 1]);
});

test('a batch has 2,000 blobs', async () => {
  const stripe = await Stripe.of('0');
  for (let number = 0; number < 2000; number++) await stripe.addTwin(number === 0 ? 1 : 2, number);
  const { unsettled } = await stripe.repair(stripe.without(2, 3, 4, 5));
  expect([unsettled, stripe.count('sleep')]).toEqual([2001, 2]);
});

test('a blob is given up only if the absent devices cannot hold enough of it', async () => {
  const stripe = await Stripe.of('0');
  expect(await stripe.repair(stripe.without(3))).toMatchObject(clean);
  const open = { behind: [stripe.device(1)], irreparable: [], lacking: 1, unsettled: 1 };
  expect(await stripe.repair(stripe.without(2, 3))).toMatchObject(open);
});

test('a failed listing leaves every device of the task behind', async () => {
  const stripe = await Stripe.of(whole);
  stripe.fail('listBlobs 1');
  expect(await stripe.repair()).toMatchObject({ behind: all, unsettled: 1 });
});

test.each([
  ['statBlob', 3],
  ['deleteBlob', 4],
])('a programming error in %s ends the task', async (method, place) => {
  const stripe = await Stripe.of('0 1 2 - 3');
  stripe.fail(`${method} ${stripe.device(place)}`, failures.bug);
  await expect(stripe.repair()).rejects.toBe(failures.bug);
});

test.each([whole, '0'])('a stopped task on %s starts no copy', async (layout) => {
  const stripe = await Stripe.of(layout);
  stripe.before.set(layout === whole ? 'listBlobs 0' : 'sleep', () => {
    stripe.calls.length = 0;
    stripe.stop.abort(failures.lost);
  });
  await expect(stripe.repair()).rejects.toBe(failures.lost);
  expect(stripe.count('statBlob')).toBe(0);
});

test('healing asks the handoffs only if the primaries that answer have too few', async () => {
  const stripe = await Stripe.of('0 1 2 3 3');
  const listings = () => stripe.count(`listBlobs ${stripe.device(4)}`);
  stripe.disconnect(stripe.device(3));
  expect([(await stripe.heal(0))?.outcome, listings()]).toEqual(['copied', 0]);
  expect(stripe.count(`readBlob ${stripe.device(0)}`)).toBe(0);
  stripe.world.away.add(stripe.device(2));
  expect([(await stripe.heal(0))?.outcome, listings()]).toEqual(['copied', 1]);
});

test('healing takes no fragments of another blob with the same hash', async () => {
  const stripe = await Stripe.of('0 1 2 3');
  await stripe.addTwin();
  expect((await stripe.heal(3))?.outcome).toBe('copied');
  expect(await stripe.memory(3).listBlobs({ limit: 9 })).toHaveLength(1);
});
