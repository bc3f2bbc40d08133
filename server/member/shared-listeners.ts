/** Makes the public listeners of all threads accept connections at the shared address too. */
import { acceptAlsoAt, Undo } from '#common';
import { addressOf, type BaseAddress, isWildcard, type Service } from '#membership/ports';
import type { ServerContext } from '../process/context.ts';
import type { ObjectWorkerCalls } from '../workers/worker-calls.ts';
import { workerServices } from '../workers/worker-listeners.ts';

const publicServices: readonly Service[] = ['swift', 's3', 'identity', 'dashboard', 'nbd', 'admin'];

export async function listenAlsoAt(
  host: string,
  baseAddress: BaseAddress,
  { workers }: ServerContext,
): Promise<{ close(): void }> {
  const opened = new Undo();
  if (isWildcard(baseAddress.host)) return { close: () => {} };
  try {
    for (const service of publicServices) {
      const isShared = workers !== undefined && workerServices.some((one) => one === service);
      opened.add(await acceptAlsoAt({ ...addressOf(baseAddress, service), isShared }, host));
    }
    opened.add(async () => {
      await workers?.each((worker: ObjectWorkerCalls) => worker.removeAddress(host));
    });
    await workers?.each((worker: ObjectWorkerCalls) => worker.addAddress(host));
  } catch (error) {
    await opened.run();
    throw error;
  }
  return { close: () => void opened.run() };
}
