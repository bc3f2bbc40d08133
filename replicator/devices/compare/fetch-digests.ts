/**
 * Asks a device for the digests of partitions. A device can only digest equal ranges of all hashes.
 */
import { bulkBits, firstBulkHash, type Partitioning } from '#ring';
import { digestBytes, digestsMax } from '#wire';
import type { DeviceClient } from '../device-client.ts';
import type { PartitionRange } from '../machines/protocol.ts';

const step = 2 * digestBytes;

export async function fetchDigests(
  peer: Pick<DeviceClient, 'survey'>,
  { partPower, classes }: Partitioning,
  { first, count }: PartitionRange,
): Promise<Buffer> {
  const ask = async (power: number, from: number, until: number) =>
    until > from
      ? (await peer.survey({ what: 'digests', power, first: from, count: until - from })).digests
      : Buffer.alloc(0);
  const end = first + count;
  if (classes === undefined) return await ask(partPower, first, end);
  const last = 2 ** partPower - 1;
  const parts = [await ask(partPower, first, Math.min(end, last))];
  if (first <= last && last < end) {
    // The last ordinary partition ends at the bulk hashes, so it is made of smaller ranges.
    const [power, until] = [32 - bulkBits, firstBulkHash / 2 ** bulkBits];
    const folded = Buffer.alloc(step);
    for (let from = last * 2 ** (power - partPower); from < until; from += digestsMax) {
      const digests = await ask(power, from, Math.min(until, from + digestsMax));
      for (let at = 0; at < digests.length; at += 4)
        folded.writeInt32BE(folded.readInt32BE(at % step) ^ digests.readInt32BE(at), at % step);
    }
    parts.push(folded);
  }
  const offset = firstBulkHash / 2 ** (bulkBits - partPower) - (last + 1);
  const bulkPower = 32 - bulkBits + partPower;
  parts.push(await ask(bulkPower, offset + Math.max(first, last + 1), offset + end));
  return Buffer.concat(parts);
}
