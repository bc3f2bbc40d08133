/** Scans devices concurrently, with one range of partitions at a time on each. */
import { isFailure } from '#common';
import type { Layout } from '../layout.ts';
import type { Chunk, Survey, Surveyed } from '../machines/protocol.ts';
import type { Peer } from '../peer.ts';

export async function surveyDevices<Entry>(
  layout: Layout,
  scan: Survey,
  entriesOf: (peer: Peer, chunk: Chunk) => Promise<Entry[]>,
): Promise<Surveyed<Entry>> {
  const answered: number[] = [];
  const request = async ({ device, chunks }: Survey[number]) => {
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
