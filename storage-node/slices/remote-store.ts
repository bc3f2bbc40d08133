/** Calls to a store that another worker thread owns: the client and the server side. */
import { giveBack, type ThreadCalls } from '#common';
import type { BlobKey, BlobWriteOptions, BlobWriter, DeviceService, RowWrite } from '#wire';
import { badRequest } from '../failures.ts';

/** Calls whose arguments and results are plain data that the store does not retain. */
type PlainCall = Exclude<
  keyof DeviceService,
  | 'acceptRow'
  | 'readBlobNow'
  | 'putBlob'
  | 'openBlob'
  | 'contact'
  | 'uploadBytesPerMs'
  | 'connections'
  | 'rowOwner'
>;

export function remoteStore(threads: ThreadCalls, worker: number, handle: number): DeviceService {
  const plain =
    <Result>(name: PlainCall) =>
    (...values: unknown[]) =>
      threads.call<Result>(worker, 'store', [handle, name, values]);
  return {
    readRow: plain('readRow'),
    prepareRow: plain('prepareRow'),
    scanRows: plain('scanRows'),
    aggregate: plain('aggregate'),
    readBlob: plain('readBlob'),
    statBlob: plain('statBlob'),
    deleteBlob: plain('deleteBlob'),
    listBlobs: plain('listBlobs'),
    raiseFence: plain('raiseFence'),
    status: plain('status'),
    survey: plain('survey'),
    acceptRow: (write) => threads.call(worker, 'accept row', [handle, write]),
    putBlob: (...values) => threads.call(worker, 'put blob', [handle, ...values]),
    openBlob: async (...values) =>
      remoteWriter(threads, worker, await threads.call(worker, 'open blob', [handle, ...values])),
  };
}

function remoteWriter(threads: ThreadCalls, worker: number, id: number): BlobWriter {
  let last: Promise<void> = Promise.resolve();
  // Calls between threads may be reordered. After a failure, only `abort` is sent.
  const inOrder = (send: () => Promise<void>) => {
    last = last.then(send);
    return last;
  };
  return {
    append: (chunks, onReleased) =>
      inOrder(() => threads.call(worker, 'append blob', [id, chunks]).then(() => onReleased?.())),
    commit: () => inOrder(() => threads.call(worker, 'commit blob', [id])),
    abort: async () => {
      await Promise.allSettled([last]);
      await threads.call(worker, 'abort blob', [id]);
    },
  };
}

export function serveStores(
  threads: ThreadCalls,
  storeAt: (handle: number) => DeviceService,
): void {
  const writers = new Map<number, BlobWriter>();
  let lastId = 0;
  const writerAt = (id: number) => {
    const writer = writers.get(id);
    if (writer === undefined) throw badRequest('The blob was already committed or aborted', {});
    return writer;
  };
  threads.offer('store', (handle: number, name: PlainCall, values: unknown[]) => {
    const store = storeAt(handle);
    return Reflect.apply(store[name], store, values);
  });
  threads.offer('accept row', async (handle: number, write: RowWrite) => {
    const outcome = await storeAt(handle).acceptRow(write);
    giveBack(write.body);
    return outcome;
  });
  threads.offer(
    'put blob',
    async (handle: number, key: BlobKey, chunks: Buffer[], options: BlobWriteOptions) => {
      await storeAt(handle).putBlob(key, chunks, options);
      chunks.forEach(giveBack);
    },
  );
  threads.offer('open blob', async (handle: number, key: BlobKey, options: BlobWriteOptions) => {
    const writer = await storeAt(handle).openBlob(key, options);
    writers.set(++lastId, writer);
    return lastId;
  });
  threads.offer('append blob', (id: number, chunks: Buffer[]) =>
    writerAt(id).append(chunks, () => chunks.forEach(giveBack)),
  );
  threads.offer('commit blob', (id: number) =>
    writerAt(id)
      .commit()
      .finally(() => writers.delete(id)),
  );
  threads.offer('abort blob', async (id: number) => {
    await writers.get(id)?.abort();
    writers.delete(id);
  });
}
