/** Makes the public listeners accept connections at the shared address too. */

import { acceptAlsoAt, type ExtraListener, isFailure, watchConnections } from '#common';
import type { ClientConnection, SharedListeners } from '#membership/members/member-interfaces';
import {
  addressOf,
  type BaseAddress,
  isWildcard,
  movedAddressOf,
  portalOf,
  type Service,
} from '#membership/ports';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import type { ServerContext } from '../process/context.ts';
import type { WorkerCalls } from '../workers/worker-calls.ts';

const publicServices: readonly Service[] = [
  'swift',
  's3',
  'identity',
  'dashboard',
  'nbd',
  'admin',
  'sftp',
];

export async function listenAlsoAt(
  host: string,
  { baseAddress, shares }: Pick<OpenedDataPlane, 'baseAddress' | 'shares'>,
  { workers, settings, log }: ServerContext,
): Promise<SharedListeners> {
  const { connections, unwatch } = watchNbd(host, baseAddress);
  const extras: ExtraListener[] = [];
  const listeners: SharedListeners = {
    connections: () => [...connections, ...shares.connections()],
    disconnect: () => {
      if (extras.length === 0) return;
      for (const extra of extras) extra.disconnect();
      workers
        ?.each((worker: WorkerCalls) => worker.dropConnectionsAt(host))
        .catch((err: unknown) => log.warn({ err }, 'connections at the shared address stay open'));
    },
    close: () => {
      unwatch();
      for (const extra of extras) extra.close();
    },
  };
  if (isWildcard(baseAddress.host)) return listeners;
  try {
    for (const service of publicServices) {
      if ((service === 'dashboard' || service === 'sftp') && !settings.api[service]) continue;
      extras.push(await acceptAlsoAt(movedAddressOf(baseAddress, service, settings.api), host));
    }
    try {
      extras.push(await acceptAlsoAt(portalOf(baseAddress, settings.gateway), host));
    } catch (error) {
      // The address must not depend on a port that the cloud may never use.
      if (!isFailure(error, 'conflict')) throw error;
      log.warn({ err: error }, 'cannot serve iSCSI at the shared address');
    }
  } catch (error) {
    listeners.disconnect();
    listeners.close();
    throw error;
  }
  return listeners;
}

function watchNbd(
  host: string,
  baseAddress: BaseAddress,
): { readonly connections: Set<ClientConnection>; unwatch(): void } {
  const connections = new Set<ClientConnection>();
  const unmapped = (address = '') => address.replace(/^::ffff:/, '');
  const nbd = addressOf(baseAddress, 'nbd');
  const unwatch = watchConnections(nbd, (socket) => {
    const { localAddress, remoteAddress, remotePort: clientPort } = socket;
    if (unmapped(localAddress) !== host || clientPort === undefined) return;
    const connection = { client: unmapped(remoteAddress), clientPort, port: nbd.port };
    connections.add(connection);
    socket.once('close', () => connections.delete(connection));
  });
  return { connections, unwatch };
}
