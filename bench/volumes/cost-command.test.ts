import { expect, test } from 'vitest';
import { judgeCosts } from './cost-command.ts';

test.each([
  [80, 1.05, []],
  [95, 1.05, ['time']],
  [80, 2, ['disk bytes']],
])('%i µs against 100, and %d disk bytes, miss %j', (cpu_us, disk_bytes, missed) => {
  const row = 'write 1 MiB, write-back';
  const { text, isMet } = judgeCosts([
    { row, server: 'qemu-nbd', cpu_us: 100, per_s: 1, disk_bytes: 5 },
    { row, server: 'Pileus, 1 disk', cpu_us, per_s: 1, disk_bytes },
  ]);
  const found = [...text.matchAll(/1 disk, (time|disk bytes).*MISSED/g)].map(([, what]) => what);
  expect([found, isMet]).toEqual([missed, missed.length === 0]);
});
