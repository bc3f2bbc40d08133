/** The ports at which the data plane listens on behalf of the control plane. */
import { createServer } from 'node:http';
import { acceptForwarded, type HttpRoute } from '#common';
import { trustedProxiesOf } from '#core/api/settings';
import type { DataFolder } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import { addressOf, type BaseAddress, movedAddressOf } from '#membership/ports';
import type { ListenersTls } from '#membership/tls/public-tls';
import { closeServer, listenForApi, serveObjects } from '../interfaces/api-listener.ts';
import type { ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';
import type { ObjectWorkerCalls } from '../workers/worker-calls.ts';

interface PortParts {
  readonly baseAddress: BaseAddress;
  readonly listenersTls: ListenersTls | undefined;
  route(): HttpRoute;
}

interface ApiPortParts extends PortParts {
  readonly folder: DataFolder;
  readonly objectApi: ObjectApi;
  readonly controlPlane: { readonly isSeparate: boolean };
}

/** A separate control plane also gets a socket for its own requests to S3 and Swift. */
export async function listenAtApiPort(
  { baseAddress, listenersTls, route, folder, objectApi, controlPlane }: ApiPortParts,
  { settings, workers, net, clock }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  const address = addressOf(baseAddress, 'identity');
  const common = { route, net, clock, data: objectApi, closeMs: settings.proxy.closeMs };
  const proxies = trustedProxiesOf(settings.api);
  const listener = await listenForApi({ ...common, address, proxies, tls: listenersTls?.tls });
  const others = new AsyncDisposableStack();
  opened.defer(async () => void (await Promise.all([listener.close(), others.disposeAsync()])));
  if (workers !== undefined) {
    const path = socketsOf(folder).main;
    const direct = { address: { path }, tls: undefined, proxies: undefined };
    const forWorkers = await listenForApi({ ...common, ...direct });
    others.defer(() => forWorkers.close());
    others.defer(
      await workers.addRole<ObjectWorkerCalls>({
        join: (worker) => worker.listenAtApiPort(address, path),
        leave: (worker) => worker.closeApiPort(),
      }),
    );
    others.defer(await workers.spread(address, 'http'));
  }
  if (!controlPlane.isSeparate) return;
  const server = createServer({ requestTimeout: 0, maxHeaderSize: 65_536 }, (request, response) => {
    if (!serveObjects(objectApi, request, response)) response.writeHead(404).end();
  });
  acceptForwarded(server);
  await net.listenPrivately(server, socketsOf(folder).objects);
  opened.defer(() => closeServer(server, 0, clock));
}

/** Only on a member. On a single machine the control plane listens at this port itself. */
export async function listenAtDashboardPort(
  { baseAddress, listenersTls, route }: PortParts,
  { settings, net, clock }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  if (!settings.api.dashboard) return;
  const listener = await listenForApi({
    address: movedAddressOf(baseAddress, 'dashboard', settings.api),
    tls: listenersTls?.tls,
    proxies: trustedProxiesOf(settings.api),
    route,
    net,
    clock,
    closeMs: 0,
  });
  opened.defer(() => listener.close());
}
