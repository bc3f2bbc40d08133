/** Serves this process's devices to other nodes, from every worker at one port. */
import { keepRenewed, reloadCertificates } from '#membership/tls/certificates';
import {
  type DeviceService,
  type RingEpochs,
  type RowOwnerService,
  serveDevices,
  type TlsIdentity,
} from '#wire';
import type { ServerContext, WorkerShare } from '../process/context.ts';
import {
  callsOf,
  type DeviceWorkerCalls,
  type MainDeviceCalls,
  offerCalls,
} from './worker-calls.ts';

export interface ServedDevices {
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** Undefined on a storage node. */
  readonly rowOwner?: RowOwnerService | undefined;
  readonly address: { readonly host: string; readonly port: number };
  /** Both change in place. */
  readonly tls: TlsIdentity;
  readonly ringEpochs: RingEpochs;
}

/** Call the result after `ringEpochs` changes. It resolves when every worker refuses old rings. */
export async function serveFromWorkers(
  served: ServedDevices,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<() => Promise<void>> {
  const { workers } = context;
  const { address, tls, ringEpochs } = served;
  const server = await listen(served, workers, context);
  const others = new AsyncDisposableStack();
  opened.defer(async () => void (await Promise.all([server.close(), others.disposeAsync()])));
  if (workers !== undefined) {
    offerCalls<MainDeviceCalls>(workers.threads, { serverCertificate: async () => ({ ...tls }) });
    others.defer(
      await workers.addRole<DeviceWorkerCalls>({
        join: (worker) => worker.serveDevices(address, ringEpochs),
        leave: (worker) => worker.closeDeviceServer(),
      }),
    );
    others.defer(await workers.spread(address, 'devices'));
  }
  return async () => {
    server.endStale();
    await workers?.each((worker: DeviceWorkerCalls) => worker.followEpochs(ringEpochs));
  };
}

/** The main thread first, since the others copy its certificates. */
export async function reloadAllCertificates({ workers, clock }: ServerContext): Promise<void> {
  await reloadCertificates(clock);
  await workers?.each((worker: DeviceWorkerCalls) => worker.reloadCertificates());
}

export function deviceWorkerCalls(
  workers: WorkerShare,
  served: Pick<ServedDevices, 'devices' | 'rowOwner'>,
  context: ServerContext,
): DeviceWorkerCalls {
  const opened = new AsyncDisposableStack();
  const ringEpochs = { current: 0, least: 0 };
  // Calls may overtake each other, and epochs only rise.
  const follow = ({ current, least }: RingEpochs) => {
    ringEpochs.current = Math.max(ringEpochs.current, current);
    ringEpochs.least = Math.max(ringEpochs.least, least);
  };
  let endStale: (() => void) | undefined;
  return {
    serveDevices: async (address, epochs) => {
      follow(epochs);
      const renew = callsOf<MainDeviceCalls>(workers.threads, 0).serverCertificate;
      const tls = keepRenewed(
        await renew(),
        { renew, log: context.log, observers: context.observers, clock: context.clock },
        opened,
      );
      const server = await listen({ ...served, address, tls, ringEpochs }, workers, context);
      opened.defer(() => server.close());
      endStale = server.endStale;
    },
    followEpochs: async (epochs) => {
      follow(epochs);
      endStale?.();
    },
    reloadCertificates: () => reloadCertificates(context.clock),
    closeDeviceServer: () => opened.disposeAsync(),
  };
}

function listen(served: ServedDevices, workers: WorkerShare | undefined, context: ServerContext) {
  const { clusterId: cluster, settings, random, log, net } = context;
  const parts = { cluster, random, log, net, settings: settings.wire, clock: context.clock };
  return serveDevices({ ...served, ...parts, balance: workers?.balances.devices });
}
