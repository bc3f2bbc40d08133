/**
 * Makes every device create its stores for some slices, before clients' data goes there. Creating a
 * store takes many syncs, and a first write would wait for them on all its replicas at once.
 */
import { isFailure } from '#common';
import { blobIdInSlice, type DeviceService } from '#wire';

/** A node goes on creating the store after the call has timed out. */
const attemptsMax = 5;
const atOnceMax = 8;

/** False if more than a third of the devices failed. Quorums hide the slow first write of a few. */
export async function prepareSlices(
  devices: Iterable<DeviceService>,
  { from, until }: { readonly from: number; readonly until: number },
): Promise<boolean> {
  const prepare = async (device: DeviceService) => {
    for (let [slice, attempts] = [from, 0]; slice < until;)
      try {
        const length = Math.min(atOnceMax, until - slice);
        await Promise.all(Array.from({ length }, (_, at) => touch(device, slice + at)));
        [slice, attempts] = [slice + length, 0];
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (error.code !== 'deadline-passed' || ++attempts === attemptsMax) return false;
      }
    return true;
  };
  const results = await Promise.all([...devices].map(prepare));
  return 3 * results.filter((isDone) => !isDone).length <= results.length;
}

async function touch(device: DeviceService, slice: number): Promise<void> {
  const key = { id: blobIdInSlice('0'.repeat(32), slice), hash: 0 };
  await (await device.openBlob(key, {})).abort();
}
