/**
 * Falls back to store 0 for blobs of earlier releases, whose ID appears to name a slice in one case
 * of 2^27.
 */
import { isFailure } from '#common';
import type { DeviceService } from '#wire';

export function withOlderBlobs(store: DeviceService, first: DeviceService): DeviceService {
  const overrides: Pick<DeviceService, 'readBlob' | 'statBlob' | 'deleteBlob'> = {
    readBlob: (key, offset, length) =>
      store.readBlob(key, offset, length).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
        return first.readBlob(key, offset, length);
      }),
    statBlob: async (key) => (await store.statBlob(key)) ?? (await first.statBlob(key)),
    deleteBlob: async (key) => {
      // A store that is being refilled cannot report a blob as missing, but accepts deletions.
      const [stat] = await Promise.allSettled([store.statBlob(key)]);
      await store.deleteBlob(key);
      if (stat.status === 'rejected' || stat.value === undefined) await first.deleteBlob(key);
    },
  };
  return {
    ...overrides,
    readBlobNow: store.readBlobNow?.bind(store),
    readRow: store.readRow.bind(store),
    acceptRow: store.acceptRow.bind(store),
    prepareRow: store.prepareRow.bind(store),
    scanRows: store.scanRows.bind(store),
    aggregate: store.aggregate.bind(store),
    putBlob: store.putBlob.bind(store),
    openBlob: store.openBlob.bind(store),
    listBlobs: store.listBlobs.bind(store),
    raiseFence: store.raiseFence.bind(store),
    status: store.status.bind(store),
    survey: store.survey.bind(store),
  };
}
