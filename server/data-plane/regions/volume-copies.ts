/** The mirrors of volumes in other regions, as a source for the repair of lost segments. */
import type { VolumeCopy, VolumesOfGateway } from '#block-gateway';
import { Failure, isFailure } from '#common';
import type { CopyPlace } from '#objects';
import type { Regions } from '#replicator/regions/region-interfaces';

type Range = readonly [offset: number, length: number];

interface VolumeCopyCalls {
  /** The snapshots that the mirror keeps. A snapshot's ID names the same state in both regions. */
  pins(volume: string): Promise<string[]>;
  read(volume: string, snapshot: string, ranges: readonly Range[]): Promise<Buffer>;
}

const service = 'volume-copies';
/** As the volume service names the pins. */
const isMirrorPin = (snapshot: string): boolean => snapshot.startsWith('mirror-');
const rangeBytesMax = 2 * 1024 * 1024;
const callBytes = 8 * 1024 * 1024;

async function mirrorPins(volumes: VolumesOfGateway, volume: string): Promise<string[]> {
  try {
    return (await volumes.listSnapshots(volume)).map(({ id }) => id).filter(isMirrorPin);
  } catch (error) {
    if (isFailure(error) && error.code === 'volume-missing') return [];
    throw error;
  }
}

export function offerVolumeCopies(regions: Regions, volumes: VolumesOfGateway): void {
  regions.offer<VolumeCopyCalls>(service, () => ({
    pins: (volume) => mirrorPins(volumes, volume),
    read: async (id, snapshot, ranges) => {
      if (!isMirrorPin(snapshot))
        throw new Failure('denied', 'not-mirrored', `Snapshot ${snapshot} belongs to no mirror`);
      const { volume, release } = await volumes.openReadOnly(id, { snapshot });
      try {
        const data = Buffer.alloc(ranges.reduce((sum, [, length]) => sum + length, 0));
        let at = 0;
        for (const [offset, length] of ranges) {
          await volume.read(offset, length, data, at);
          at += length;
        }
        return data;
      } finally {
        await release();
      }
    },
  }));
}

/** Only the control plane knows which region has the mirror, so all regions are asked. */
export async function mirrorPlaces(
  regions: Regions | undefined,
  { volumes, volume }: { readonly volumes: VolumesOfGateway; readonly volume: string },
): Promise<CopyPlace<VolumeCopy>[]> {
  if (regions === undefined || (await mirrorPins(volumes, volume)).length === 0) return [];
  return regions.list().map(({ name }) => ({
    name: `region ${name}`,
    async *copies() {
      const peer = regions.of<VolumeCopyCalls>(name, service);
      const pins = await peer.pins(volume);
      const read = async (snapshot: string, ranges: readonly Range[]) => {
        const pieces: Buffer[] = [];
        for (const some of inCalls(ranges)) pieces.push(await peer.read(volume, snapshot, some));
        return Buffer.concat(pieces);
      };
      if (pins.length > 0)
        yield ({ id }) => (pins.includes(id) ? (ranges) => read(id, ranges) : undefined);
    },
  }));
}

function* inCalls(ranges: readonly Range[]): Generator<Range[], void> {
  let [call, bytes]: [Range[], number] = [[], 0];
  for (const [offset, length] of ranges)
    for (let done = 0; done < length; done += rangeBytesMax) {
      const piece = Math.min(rangeBytesMax, length - done);
      call.push([offset + done, piece]);
      bytes += piece;
      if (bytes < callBytes) continue;
      yield call;
      [call, bytes] = [[], 0];
    }
  if (call.length > 0) yield call;
}
