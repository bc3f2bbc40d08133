import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { ScanPacer } from './scan-pacer.ts';

const version = { timeUs: 1, coordinator: 0 };
const row = { sort: '', version, deleted: false, meta: Buffer.alloc(0), bytes: 0, bodyLength: 0 };

function scene() {
  const clock = new VirtualClock();
  const pacer = new ScanPacer({ clock, pauseMsMax: 30, scansMax: 1, waitingMax: 10 });
  const fromMs = clock.monotonicMs();
  const startsMs: number[] = [];
  const scan = (limit: number, found = limit) =>
    void pacer.pace(limit, async () => {
      startsMs.push(clock.monotonicMs() - fromMs);
      const aggregate = { rows: found, bytes: 0, digest: '' };
      return { rows: Array.from({ length: found }, () => row), more: false, aggregate };
    });
  return { clock, pacer, scan, startsMs };
}

test("during writes, a scan waits in proportion to the previous scan's rows, up to a limit", async () => {
  const { clock, pacer, scan, startsMs } = scene();
  pacer.beginWrite();
  for (const found of [10_000, 500, 3, 3]) scan(10_000, found);
  await clock.advance(100);
  expect(startsMs).toEqual([0, 30, 45, 45]);
});

test('the pause ends with the last write, and small scans never wait', async () => {
  const { clock, pacer, scan, startsMs } = scene();
  pacer.beginWrite();
  for (let count = 0; count < 3; count++) scan(1000);
  await clock.advance(4);
  scan(16);
  await clock.advance(3);
  pacer.endWrite();
  await clock.advance(0);
  expect(startsMs).toEqual([0, 4, 7, 7]);
});
