import { expect, test } from 'vitest';
import { isHardDisk } from './disk-status.ts';

test.each([
  [true, { path: '/dev/sda', model: 'ST20000NM007D', rotational: true }],
  [false, { path: '/dev/nvme0n1', rotational: false }],
  [false, { path: '/dev/sda' }],
  [false, { path: '/dev/vda', rotational: true }],
  [false, { path: '/dev/sda', model: 'QEMU HARDDISK', rotational: true }],
])('it is %s that %j is a hard disk', (expected, drive) => {
  expect(isHardDisk({ drives: [drive] })).toBe(expected);
});
