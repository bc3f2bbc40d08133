/**
 * A device that a recovery has given up may return. With its empty substitute it would form a
 * quorum that lacks acknowledged writes, so it has no vote, not even on the absence of a blob. The
 * blobs that it has cannot be outdated, and may be the last copies.
 */
import { Failure, isFailure } from '#common';
import { removedMark } from '#ring';
import type { DeviceService } from '#wire';
import type { Placement } from './placement.ts';
import type { RingLike } from './ring-placement.ts';

type Devices = ReadonlyMap<number, DeviceService>;
/** A new member of the interface, even an optional one, does not compile until it is decided. */
type EveryMember = DeviceService & Record<keyof DeviceService, unknown>;

const message = 'The device was given up by a recovery. Check `pileus status`';
/** A new service would reset what the client knows of the device's health. */
const known = new WeakMap<DeviceService, EveryMember>();

export function withoutRemovedVotes(ring: RingLike | Placement, devices: Devices): Devices {
  const isRemoved = (id: number) => 'devices' in ring && ring.devices?.[id]?.meta === removedMark;
  return new Map([...devices].map(([id, one]) => [id, isRemoved(id) ? withoutVote(one) : one]));
}

function withoutVote(service: DeviceService): DeviceService {
  const limited: EveryMember = known.get(service) ?? {
    get contact() {
      return service.contact;
    },
    get uploadBytesPerMs() {
      return service.uploadBytesPerMs;
    },
    get connections() {
      return service.connections ?? 0;
    },
    rowOwner: undefined,
    readBlobNow: undefined,
    readRow: refuse,
    acceptRow: refuse,
    prepareRow: refuse,
    scanRows: refuse,
    aggregate: refuse,
    putBlob: refuse,
    openBlob: refuse,
    listBlobs: refuse,
    survey: refuse,
    // The removed device still stores the fence, which stops a writer that uses the ring before the
    // recovery.
    raiseFence: (fence) => service.raiseFence(fence).then(abstain),
    statBlob: async (key) => (await service.statBlob(key)) ?? abstain(),
    readBlob: (key, offset, length) =>
      service.readBlob(key, offset, length).catch((error: unknown) => {
        if (isFailure(error, 'missing')) return abstain();
        throw error;
      }),
    deleteBlob: (key) => service.deleteBlob(key),
    status: () => service.status(),
  };
  known.set(service, limited);
  return limited;
}

async function refuse(): Promise<never> {
  throw new Failure('unreachable', 'device-unknown', message);
}

/** A reply, unlike `refuse`, so that the device is not suspended for the blobs that it lacks. */
async function abstain(): Promise<never> {
  throw new Failure('busy', 'device-refilling', message);
}
