/**
 * Under TCG, QEMU before 9.0 misses writes that a guest makes during a live migration, and the
 * guest arrives with corrupt memory. The fault is in a shortcut for RAM whose size is a multiple of
 * 256 KiB, so emulated guests get a little more. A guest without that padding is copied while
 * paused.
 */
import type { GuestSpec } from '../driver.ts';

interface Monitor {
  run(command: string): Promise<unknown>;
}

const paddingKib = 8;
/** Without the shortcut a migration starts by blocking QEMU for about 0.7 s per GiB. */
const paddedMibMax = 4096;

/** QEMU's `size`. A guest that arrives or resumes keeps the size with which it booted. */
export function memorySize({ memoryMib, places }: GuestSpec, isEmulated: boolean): string {
  const isPadded =
    places === undefined ? isEmulated && memoryMib <= paddedMibMax : places.memory === 'padded';
  return isPadded ? `${1024 * memoryMib + paddingKib}K` : `${memoryMib}M`;
}

export async function hasPaddedMemory(monitor: Monitor): Promise<boolean> {
  const sizes = (await monitor.run('query-memory-size-summary')) as { 'base-memory': number };
  return sizes['base-memory'] % 2 ** 20 !== 0;
}

export async function tracksAllWrites(monitor: Monitor): Promise<boolean> {
  const kvm = (await monitor.run('query-kvm')) as { enabled: boolean };
  const { qemu } = (await monitor.run('query-version')) as { qemu: { major: number } };
  return kvm.enabled || qemu.major >= 9 || hasPaddedMemory(monitor);
}
