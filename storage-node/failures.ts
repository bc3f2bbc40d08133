/** Device failures, shared by the disk and in-memory implementations. */
import { type Facts, Failure } from '#common';
import type { BlobKey, DeviceState, Fence, RowKey } from '#wire';

export function badRequest(message: string, facts: Facts): Failure {
  return new Failure('invalid', 'bad-request', message, { facts });
}

export function rowCorrupt(key: RowKey, reason: string): Failure {
  const message = 'This replica of the row failed its checksum and awaits repair';
  return new Failure('corrupt', 'row-corrupt', message, {
    facts: { table: key.table, partition: key.partition, sort: key.sort, reason },
  });
}

export function blobCorrupt(key: BlobKey, reason: string): Failure {
  const message = 'This replica of the blob failed its checksum and awaits repair';
  return new Failure('corrupt', 'blob-corrupt', message, { facts: { id: key.id, reason } });
}

/** Unlike a failed checksum, the error may pass. */
export function blobUnreadable(key: BlobKey): Failure {
  const message = 'The disk cannot read the only replica of the blob. Check the disk';
  return new Failure('corrupt', 'blob-unreadable', message, { facts: { id: key.id } });
}

export function blobMissing(key: BlobKey): Failure {
  return new Failure(
    'missing',
    'blob-missing',
    'This device does not hold the blob. Read another replica',
    { facts: { id: key.id } },
  );
}

export function blobExists(key: BlobKey): Failure {
  const message = 'The blob exists with other content. Use a new ID';
  return new Failure('conflict', 'blob-exists', message, { facts: { id: key.id } });
}

export function fenced(fence: Fence, epochInForce: number): Failure {
  const message = 'The write was fenced by a newer epoch. Reopen the volume';
  return new Failure('denied', 'fenced', message, {
    facts: { scope: fence.scope, epoch: fence.epoch, epochInForce },
  });
}

export function rowFenced({ scope, epoch }: Fence, epochInForce: number): Failure {
  const message = 'The request was fenced by a newer epoch. Read the container again';
  return new Failure('denied', 'row-fenced', message, { facts: { scope, epoch, epochInForce } });
}

export function referenceLate(): Failure {
  const message = 'The row refers to blobs that garbage collection may delete. Store them again';
  return new Failure('denied', 'reference-late', message);
}

/** A replaced device cannot tell whether data that it lacks ever existed. */
export function refilling(): Failure {
  return new Failure('busy', 'device-refilling', 'The device is being refilled. Retry later');
}

export function held(): Failure {
  const message = 'No other machine has confirmed yet that the device is current. Retry later';
  return new Failure('busy', 'device-held', message);
}

export function refusalOf(state: Exclude<DeviceState, 'ok'>): Failure {
  switch (state) {
    case 'full':
      return new Failure('busy', 'device-full', 'The device is full. Delete data or add a device');
    case 'read-only':
      return new Failure(
        'busy',
        'device-read-only',
        'The device is read-only. Check and remount its disk',
      );
    case 'failed':
      return new Failure(
        'unreachable',
        'disk-error',
        'The device has failed. Check or replace its disk',
      );
    case 'closed':
      return new Failure(
        'closed',
        'device-closed',
        'The device was closed. Retry after it has reopened',
      );
  }
}
