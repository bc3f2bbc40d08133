/** Makes a memory device report a hard disk, and records the reads of its blobs. */
import type { DeviceService, DiskStatus } from '#wire';

const disk: DiskStatus = {
  health: 'healthy',
  sinceUs: 0,
  isSetAside: false,
  latencyUs: 0,
  ioErrors: 0,
  timeouts: 0,
  drives: [{ path: '/dev/sda', rotational: true }],
};

/** Returns the lengths of the reads. Each waits for `seek`. */
export function onHardDisk(device: DeviceService, seek = async () => {}): number[] {
  const [status, readBlob] = [device.status.bind(device), device.readBlob.bind(device)];
  const lengths: number[] = [];
  device.status = async () => ({ ...(await status()), disk });
  device.readBlob = async (key, offset, length) => {
    lengths.push(length);
    await seek();
    return readBlob(key, offset, length);
  };
  return lengths;
}
