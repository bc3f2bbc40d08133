/** Scans devices concurrently, with one range of partitions at a time on each. */
import { isFailure } from '#common';
import type { DeviceClient } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import type { DeviceScan, DeviceScanResult, PartitionRange } from '../machines/protocol.ts';

export async function scanDevices<Entry>(
  layout: Layout,
  scan: DeviceScan,
  entriesOf: (peer: DeviceClient, chunk: PartitionRange) => Promise<Entry[]>,
): Promise<DeviceScanResult<Entry>> {
  const answered: number[] = [];
  const request = async ({ device, chunks }: DeviceScan[number]) => {
    const [peer] = layout.peersOf([device]);
    if (peer === undefined || peer.isSilent) return [];
    const entries: Entry[][] = [];
    try {
      for (const chunk of chunks) entries.push(await entriesOf(peer, chunk));
    } catch (error) {
      if (!isFailure(error)) throw error;
      return [];
    }
    answered.push(device);
    return entries.flat();
  };
  return { entries: (await Promise.all(scan.map(request))).flat(), answered };
}
