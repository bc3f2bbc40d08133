import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { defaultsOf, seededRandom, VirtualClock } from '#common';
import { command } from '#common/nbd/protocol';
import { until } from '#common/testing/until';
import { blockGatewaySettings } from '../settings.ts';
import { type NbdFixture, startNbdFixture } from '../testing/nbd-fixture.ts';
import { Client, request } from '../testing/raw-nbd-client.ts';

const mib = 1024 * 1024;
const random = seededRandom(5);
const [data, other] = [random.bytes(mib), random.bytes(4096)];
const half = 300_001;

describe('a payload that arrives in pieces', () => {
  let world: NbdFixture;
  let client: Client;
  let repliesAt: number;
  let clock: VirtualClock;
  beforeEach(async () => {
    // In real time, a pause of the test would let the volume's lease expire, or seal its segment.
    clock = new VirtualClock();
    world = await startNbdFixture(16 * mib, {}, { clock });
    client = new Client(world.socketPath);
    repliesAt = await client.enter();
  });
  afterEach(async () => {
    client.socket.destroy();
    await world.close();
  });

  const header = (offset: number, length: number) =>
    request({ type: command.write, offset: BigInt(offset), length });

  async function read(offset: number, length: number): Promise<Buffer> {
    const seen = Buffer.alloc(length);
    await world.volume.read(offset, length, seen, 0);
    return seen;
  }

  async function errorsOf(count: number): Promise<number[]> {
    const replies = await client.until(repliesAt + 16 * count);
    return Array.from({ length: count }, (_, at) => replies.readUInt32BE(repliesAt + 16 * at + 4));
  }

  /** Resolves when the first half is in the segment. */
  async function sendHalf(): Promise<void> {
    const reserve = vi.spyOn(world.volume, 'reserve');
    client.send(header(0, mib), data.subarray(0, half));
    const reserved = () => Buffer.concat(reserve.mock.results[0]?.value?.views ?? []);
    await until(async () =>
      expect(await reserved().subarray(0, half).equals(data.subarray(0, half))).toBe(true),
    );
  }

  it('is received directly into the segment, even above the piece size', async () => {
    const copied = [vi.spyOn(world.volume, 'writeNow'), vi.spyOn(world.volume, 'write')];
    const whole = random.bytes(11 * mib);
    client.send(header(0, mib), whole.subarray(0, mib));
    for (let at = mib; at < whole.length; at += 2 * mib)
      client.send(header(at, 2 * mib), whole.subarray(at, at + 2 * mib));
    expect(await errorsOf(6)).toEqual([0, 0, 0, 0, 0, 0]);
    for (const spy of copied) expect(spy).not.toHaveBeenCalled();
    expect((await read(0, whole.length)).equals(whole)).toBe(true);
  });

  it('is copied if the lease of the volume has expired', async () => {
    const reserve = vi.spyOn(world.volume, 'reserve');
    await clock.advance(defaultsOf(blockGatewaySettings).leaseMs + 1);
    client.send(header(0, mib), data);
    expect(await errorsOf(1)).toEqual([0]);
    expect(reserve.mock.results).toEqual([{ type: 'return', value: undefined }]);
    expect((await read(0, mib)).equals(data)).toBe(true);
  });

  it.each<[string, () => Promise<void>]>([
    ['another write', () => world.volume.write(2 * mib, other, 0, other.length)],
    ['an overlapping write', () => world.volume.write(4096, other, 0, other.length)],
    ['the upload of its segment', () => world.volume.settle()],
    ['a flush', () => world.volume.flush()],
  ])('is invisible until it is complete, and survives %s', async (name, interfere) => {
    await sendHalf();
    await interfere();
    expect(await read(0, 4096)).toEqual(Buffer.alloc(4096));
    client.send(data.subarray(half));
    expect(await errorsOf(1)).toEqual([0]);
    expect((await read(0, mib)).equals(data)).toBe(true);
    expect(await read(2 * mib, 4096)).toEqual(
      name === 'another write' ? other : Buffer.alloc(4096),
    );
  });

  it('has no effect when its client leaves, and frees the segment for others', async () => {
    await sendHalf();
    client.socket.destroy();
    const isFree = () => world.volume.reserve(mib, 4096, () => {}) !== undefined;
    await until(async () => expect(await isFree()).toBe(true));
    expect(world.volume.isHole(0, 16 * mib)).toBe(true);
  });

  it('is refused when the volume closes meanwhile', async () => {
    await sendHalf();
    await world.volume.close();
    client.send(data.subarray(half), header(mib, mib), data);
    expect(await errorsOf(2)).toEqual([108, 108]);
  });
});
