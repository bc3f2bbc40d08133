/** The PCI address of a disk that is hot-plugged into a QEMU domain. */
import { Failure } from '#common';

const slotsPerBus = 32;

/** The slots of the root bus, then those of the bridge, whose controller occupies its slot 0. */
const positions = Array.from({ length: 2 * slotsPerBus }, (_, at) => at).filter(
  (position) => position !== slotsPerBus,
);

const positionsIn = (xml: string): number[] =>
  [...xml.matchAll(/<address type='pci' [^>]*bus='(\w+)' slot='(\w+)'/g)].map(
    ([, bus, slot]) => Number(bus) * slotsPerBus + Number(slot),
  );

/**
 * libvirt would take the lowest free slot, and a detached port leaves one before the boot disk.
 * The guest would find the new disk first at its next reboot, and might mount it as its root.
 */
export function addressAfterBootDisk(domain: string): object | undefined {
  const [bootDisk] = positionsIn(/<target dev='vda'.*?<\/disk>/s.exec(domain)?.[0] ?? '');
  if (bootDisk === undefined) return undefined;
  const taken = new Set(positionsIn(domain));
  const free = positions.find((position) => position > bootDisk && !taken.has(position));
  if (free === undefined)
    throw new Failure(
      'conflict',
      'slots-full',
      'The server has no free PCI slot after its boot disk. Hard reboot the server, and attach the volume again',
    );
  return { $type: 'pci', $bus: Math.floor(free / slotsPerBus), $slot: free % slotsPerBus };
}
