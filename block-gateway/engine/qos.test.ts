import { describe, expect, it } from 'vitest';
import { seededRandom, VirtualClock } from '#common';
import { QosLimits, type VolumeQos } from './qos.ts';

const sizeBytes = 10 * 2 ** 30;

/** The throughput over time of guests with `depth` requests in flight. */
async function spend(qos: VolumeQos, { seconds = 20, depth = 16, restS = 0 }) {
  const clock = new VirtualClock();
  const limits = new QosLimits(clock, qos, sizeBytes);
  const random = seededRandom(2);
  const begunMs = clock.monotonicMs() + restS * 1000;
  const got: { readonly atMs: number; readonly bytes: number }[] = [];
  const guest = async () => {
    await clock.sleep(restS * 1000);
    for (;;) {
      const bytes = 4096 * (1 + random.below(32));
      await limits.take(random.below(2) === 0 ? 'read' : 'write', bytes);
      got.push({ atMs: clock.monotonicMs() - begunMs, bytes });
      await clock.sleep(1);
    }
  };
  for (let at = 0; at < depth; at++) void guest();
  // `advance` would spend a whole event loop iteration on each of these many timers.
  do await new Promise((resolve) => process.nextTick(resolve));
  while (clock.step(begunMs + seconds * 1000 - clock.monotonicMs()));
  return {
    operations: (untilMs: number) => got.filter(({ atMs }) => atMs <= untilMs).length,
    bytes: (untilMs: number) =>
      got.reduce((sum, one) => sum + (one.atMs <= untilMs ? one.bytes : 0), 0),
  };
}

describe('QoS limits', () => {
  it('are met within 2 %', async () => {
    const { operations } = await spend({ iops: 500, burstS: 0.1 }, {});
    expect(operations(20_000) / (500 * 20)).toBeCloseTo(1, 1.7);
    const { bytes } = await spend({ bytesPerS: 20e6, burstS: 0.1 }, {});
    expect(bytes(20_000) / (20e6 * 20)).toBeCloseTo(1, 1.7);
  });

  it('never wait longer at a time than a timer can', async () => {
    const clock = new VirtualClock();
    const limits = new QosLimits(clock, { bytesPerS: 1 }, sizeBytes);
    await limits.take('read', 2 ** 25);
    const waiting = limits.take('read', 1);
    expect(clock.step(2 ** 31 - 1)).toBe(true);
    expect(await Promise.race([waiting, 'waits'])).toBe('waits');
  });

  it("scale with the volume's size", async () => {
    const { operations } = await spend({ iops: 100, iopsPerGib: 30, burstS: 0.1 }, {});
    expect(operations(20_000) / (400 * 20)).toBeCloseTo(1, 1.7);
  });

  it('all apply, so the strictest one decides', async () => {
    const { operations, bytes } = await spend({ iops: 5000, bytesPerS: 10e6, burstS: 0.1 }, {});
    expect(bytes(20_000) / (10e6 * 20)).toBeCloseTo(1, 1.7);
    expect(operations(20_000)).toBeLessThan(5000 * 20);
  });

  it('allow an idle guest one burst, and no more', async () => {
    const { operations } = await spend({ iops: 200, burstS: 5 }, { restS: 60, depth: 64 });
    // At 64 requests per millisecond, the burst of 1,000 takes under 0.1 s.
    expect(operations(100) / 1000).toBeCloseTo(1, 1);
    expect((operations(20_000) - operations(100)) / (200 * 19.9)).toBeCloseTo(1, 1.7);
  });
});
