import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { addressAfterBootDisk } from './pci-address.ts';

const address = (bus: number, slot: number) =>
  `<address type='pci' domain='0x0000' bus='0x0${bus}' slot='0x${slot.toString(16)}' function='0x0'/>`;

const domainOf = (bootDisk: string, others: string[]) =>
  `<disk>\n<target dev='vda' bus='virtio'/>\n${bootDisk}\n</disk>\n${others.join('\n')}`;

test('a hot-plugged disk skips the free slots before the boot disk', () => {
  const domain = domainOf(address(0, 9), [address(0, 3), address(0, 10), address(0, 12)]);
  expect(addressAfterBootDisk(domain)).toEqual({ $type: 'pci', $bus: 0, $slot: 11 });
});

test('after the root bus, a disk takes the first usable slot of the bridge', () => {
  const domain = domainOf(address(0, 30), [address(0, 31)]);
  expect(addressAfterBootDisk(domain)).toEqual({ $type: 'pci', $bus: 1, $slot: 1 });
});

test('a disk is refused if no slot after the boot disk is free', () => {
  expect(() => addressAfterBootDisk(domainOf(address(1, 30), [address(1, 31)]))).toThrow(
    withCode('slots-full'),
  );
});

test("Xen's disks have no PCI address", () => {
  expect(addressAfterBootDisk("<disk><target dev='xvda' bus='xen'/></disk>")).toBeUndefined();
});
