import { duplexPair } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import { version } from '../../version.ts';
import type { Member } from '../member.ts';
import { Peer } from './peer.ts';
import type { Heartbeat } from './short-heartbeats.ts';
import { HeartbeatWriter } from './short-heartbeats.ts';

const timeoutMs = 3_500;

/** A peer, and the member that it calls. */
function pair({ answersPings = true, isResting = false } = {}) {
  const clock = new VirtualClock();
  const member = { epoch: 1, isFrozen: false, sizes: [] as number[], hangUp: () => {} };
  const answer = (): Heartbeat => ({
    isMember: true,
    record: { term: 1, serial: 1 },
    accepted: { term: 1, serial: 1, voters: ['b'], formerVoters: [] },
    identity: { term: 1, serial: 1, count: 0 },
    epoch: member.epoch,
    isLeading: false,
    version,
    reports: { clock: { wallUs: clock.nowUs(), exactUs: null }, bytes: Buffer.of(member.epoch) },
  });
  const dial = async () => {
    if (member.isFrozen) throw new Error('frozen');
    const [near, far] = duplexPair();
    const writer = new HeartbeatWriter();
    const onPing = () => {
      const bytes = writer.write(answer());
      member.sizes.push(bytes.length);
      return bytes;
    };
    new RpcChannel(far, {
      peer: 'caller',
      root: async () => ({
        ...(answersPings && { answersPings }),
        heartbeat: async () => answer(),
      }),
      onError: (error) => expect.unreachable(String(error)),
      onPing,
    });
    member.hangUp = () => void (member.isFrozen ? far.pause() : near.destroy());
    return near;
  };
  const wrong: Heartbeat[] = [];
  const peer = new Peer({
    member: { name: 'b' } as Member,
    clock,
    log: silentLogger,
    timeoutMs,
    dial,
    isResting: () => isResting,
    onHeartbeat: (heard) => {
      if (!isDeepStrictEqual(heard, answer())) wrong.push(heard);
    },
    changed: () => undefined,
  });
  return { clock, member, peer, wrong };
}

test('a report is sent whole only when it has changed, or on a new connection', async () => {
  const { clock, member, peer, wrong } = pair();
  const wholeAfter = async (change: () => unknown) => {
    change();
    await clock.advance(2_000);
    const sizes = member.sizes.splice(0);
    expect(sizes.at(-1)).toBe(16);
    return sizes.filter((size) => size > 16).length;
  };
  expect([
    await wholeAfter(() => undefined),
    await wholeAfter(() => undefined),
    await wholeAfter(() => member.epoch++),
    await wholeAfter(() => member.hangUp()),
  ]).toEqual([1, 0, 1, 1]);
  expect([wrong, peer.last?.epoch]).toEqual([[], 2]);
});

test('a member of release 0.6 gets calls, and no ping', async () => {
  const { clock, member, peer, wrong } = pair({ answersPings: false });
  await clock.advance(2_000);
  expect([wrong, member.sizes, peer.answeredMs]).toEqual([[], [], 2_000]);
});

test.each([
  [false, 20],
  [true, 10],
])('resting: %s gives %i heartbeats in 10 s, and the same timeout', async (isResting, count) => {
  const { clock, member, peer } = pair({ isResting });
  await clock.advance(2_000);
  member.sizes.length = 0;
  await clock.advance(10_000);
  expect(member.sizes).toHaveLength(count);
  member.isFrozen = true;
  member.hangUp();
  await clock.advance(timeoutMs);
  expect(peer.last).toBeDefined();
  await clock.advance(500);
  expect(peer.last).toBeUndefined();
});
