/** The rule that decides whether a dead segment may be deleted, against its definition. */
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { pin, head as sample } from '../../golden/samples.ts';
import type { VolumeHead } from '../head/head.ts';
import { headNeeds, never, PinSet } from './pin-set.ts';

const checkpointAt = (next: number) => ({ epoch: 1, serial: next, parts: 1, bytes: 1, next });
const { checkpoint: _none, ...bare } = pin;

/** A base of 0 stands for no checkpoint. */
const spanOf = (base: number, border: number) => ({
  ...(base > 0 && { checkpoint: checkpointAt(base) }),
  tail: [{ epoch: 1, first: base, end: border }],
  border,
});

const head: VolumeHead = {
  ...sample,
  checkpoint: checkpointAt(8),
  history: [],
  abandoned: [],
  retentionS: 0,
  sinceUs: 1e6,
};

test('rows and bases of the history hold the segments from their checkpoint to their end', () => {
  const random = seededRandom(1);
  const draw = () =>
    Array.from({ length: random.below(4) }, () => {
      const base = random.below(6);
      return spanOf(base, base + 1 + random.below(4));
    });
  for (let round = 0; round < 60; round++) {
    const [rows, bases] = [draw(), draw()];
    const pins = new PinSet(rows.map((span, at) => ({ ...bare, ...span, id: `${at}` })));
    pins.noteHead({ ...head, history: bases.map((span) => ({ ...span, atUs: 0 })) });
    const [found, expected]: [boolean[], boolean[]] = [[], []];
    for (let number = 0; number < 10; number++) {
      found.push(pins.hasOlderThan(number));
      expected.push([...rows, ...bases].some(({ border }) => border < number));
      for (let death = 0; death < 10; death++) {
        const holds = ({ border, checkpoint }: (typeof rows)[number]) =>
          number < border && (checkpoint?.next ?? 0) < death;
        found.push(pins.needsSegment(number, death), pins.pinned(number, death));
        expected.push([...rows, ...bases].some(holds), rows.some(holds));
      }
    }
    expect(found.join(), JSON.stringify([rows, bases])).toBe(expected.join());
  }
});

test.each([
  { writtenUs: 5e6, keptSinceUs: 0 },
  { writtenUs: 0, keptSinceUs: 5e6 },
  { writtenUs: 0, sinceUs: 5e6 },
])('the present base is held for the retention period after %o', ({ writtenUs, ...times }) => {
  const pins = new PinSet([]);
  pins.noteHead({ ...head, ...times, retentionS: 10 });
  pins.passedUs = 1e12;
  expect(pins.needsSegment(20, never)).toBe(true);
  [pins.writtenUs, pins.passedUs] = [writtenUs, 15e6 - 1];
  expect([pins.needsSegment(1, 8), pins.needsSegment(1, 9)]).toEqual([false, true]);
  pins.passedUs = 15e6;
  expect([pins.isBaseExpired, pins.needsSegment(1, 9)]).toEqual([true, false]);
  pins.noteHead(head);
  expect([pins.isBaseExpired, pins.keepsBase]).toEqual([false, false]);
});

test('a checkpoint is known by its volume, epoch and serial', () => {
  const checkpoint = checkpointAt(8);
  const pins = new PinSet([bare, { ...pin, id: 'other', checkpoint }]);
  const all = [{}, { volume: 'parent' }, { epoch: 2 }, { serial: 9 }].map((other) => ({
    ...checkpoint,
    ...other,
  }));
  const base = { ...head, history: [{ atUs: 0, tail: [] }] };
  expect(all.map((one) => pins.needsCheckpoint(one))).toEqual([true, false, false, false]);
  expect(all.map((one) => headNeeds(base, one))).toEqual([true, false, false, false]);
});
