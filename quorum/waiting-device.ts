/** Repeats the calls that a device refuses, without effect, while a store moves between workers. */
import { isFailure } from '#common';
import type { DeviceService } from '#wire';

/** The device paces the attempts, and reports a move that hangs before they are used up. */
const attemptsMax = 32;

/**
 * A call settles only after its last attempt, so its buffers stay lent until then. `onRefusal` is
 * called before each further attempt.
 */
export function waitingDevice(device: DeviceService, onRefusal: () => void): DeviceService {
  const run = <T>(call: () => Promise<T>, attempt = 1): Promise<T> =>
    call().catch((error: unknown) => {
      if (!isFailure(error) || error.code !== 'store-moving' || attempt === attemptsMax)
        throw error;
      onRefusal();
      return run(call, attempt + 1);
    });
  return {
    // The contact tells a remote device, which gets shorter reads, from a local device.
    get contact() {
      return device.contact;
    },
    readRow: (key, want) => run(() => device.readRow(key, want)),
    acceptRow: (write) => run(() => device.acceptRow(write)),
    prepareRow: (key, ballot) => run(() => device.prepareRow(key, ballot)),
    scanRows: (request) => run(() => device.scanRows(request)),
    aggregate: (...values) => run(() => device.aggregate(...values)),
    putBlob: (key, chunks, options) => run(() => device.putBlob(key, chunks, options)),
    openBlob: (key, options) => run(() => device.openBlob(key, options)),
    readBlob: (key, offset, length) => run(() => device.readBlob(key, offset, length)),
    statBlob: (key) => run(() => device.statBlob(key)),
    deleteBlob: (key) => run(() => device.deleteBlob(key)),
    listBlobs: (request) => run(() => device.listBlobs(request)),
    raiseFence: (fence) => run(() => device.raiseFence(fence)),
    status: () => run(() => device.status()),
    survey: (request) => run(() => device.survey(request)),
  };
}
