import { expect, test } from 'vitest';
import {
  emptyRecord,
  hear,
  pairOf,
  type Testimony,
  testimonyOf,
  withNextPosition,
} from './witness-record.ts';

/** The process keeps its run through a rollback, like a virtual machine with its memory. */
class Side {
  record = emptyRecord;
  readonly peers: Side[] = [];
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  testimonyFor(peer: Side): Testimony {
    return testimonyOf(this.record, peer.name);
  }

  hear(from: Side, testimony = from.testimonyFor(this)): void {
    const keys = this.peers.map(({ name }) => name);
    const nowUs = ++time;
    this.record = hear(this.record, testimony, {
      key: from.name,
      keys,
      nowUs,
      newEpoch: `e${nowUs}`,
    });
  }

  /** A witnessed call. */
  call(peer: Side): void {
    for (const [side, from] of [
      [peer, this],
      [this, peer],
    ] as const) {
      side.hear(from);
      side.record = withNextPosition(side.record, from.name, { run: side.name, nowUs: ++time });
    }
  }

  epochOf(peer: Side): string {
    return pairOf(this.record, peer.name).peer.epoch;
  }
}

let time = 0;

function threeRegions() {
  const all = [new Side('paris'), new Side('oslo'), new Side('rome')] as const;
  for (const side of all) side.peers.push(...all.filter((other) => other !== side));
  for (const side of all) for (const peer of side.peers) side.call(peer);
  return all;
}

test('one confirmation reveals a rollback, however far the region has come with another peer', () => {
  const [paris, oslo, rome] = threeRegions();
  paris.call(rome);
  const [snapshot, snapshotAt] = [paris.record, time];
  oslo.call(paris);
  paris.record = snapshot;
  for (let count = 0; count < 50; count++) rome.call(paris);
  expect(paris.record.epoch).toBe('');

  oslo.call(paris);
  const { epoch, wentBackToUs } = paris.record;
  expect(epoch).not.toBe('');
  expect(wentBackToUs).toBeLessThanOrEqual(snapshotAt);
  rome.call(paris);
  expect([paris.record.epoch, oslo.epochOf(paris), rome.epochOf(paris)]).toEqual(
    Array(3).fill(epoch),
  );
});

test('a second rollback to the same snapshot begins another epoch', () => {
  const [paris, oslo] = threeRegions();
  const snapshot = paris.record;
  const epochs = [1, 2].map(() => {
    oslo.call(paris);
    paris.record = snapshot;
    oslo.call(paris);
    return oslo.epochOf(paris);
  });
  expect(new Set(['', ...epochs]).size).toBe(3);
});

test('a late testimony neither undoes an epoch nor looks like a rollback', () => {
  const [paris, oslo] = threeRegions();
  const snapshot = paris.record;
  oslo.call(paris);
  const [fromParis, fromOslo] = [paris.testimonyFor(oslo), oslo.testimonyFor(paris)];
  paris.record = snapshot;
  oslo.call(paris);
  const { epoch } = paris.record;
  oslo.hear(paris, fromParis);
  paris.hear(oslo, fromOslo);
  expect([paris.record.epoch, oslo.epochOf(paris), oslo.record.epoch]).toEqual([epoch, epoch, '']);
});
