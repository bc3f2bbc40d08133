/**
 * Opens the data plane in this process and the control plane in a child process.
 *
 *  1. The child starts, and loads its program while the devices open.
 *  2. NBD listens. After a restart by the supervisor S3 and Swift do too: they need nothing of the control plane.
 *  3. The child gets the data plane's interface, opens the database and the services, and listens. At `up`, S3 and
 *     Swift listen as soon as it has checked the copy of identity and created the first buckets.
 *  4. The control socket listens: at a first start after the child does, so that a command finds everything ready.
 *
 * The child ends with this process, so it never has to reconnect. When it ends alone, steps 1 and 3 are repeated.
 */
import { createServer, type Server } from 'node:http';
import { trustedProxiesOf } from '#cloud/api/settings';
import { acceptForwarded, Gauge, listenPrivately, systemClock, type Undo } from '#common';
import type { DataFolder } from '#membership/data-folder';
import { addressOf } from '../ports.ts';
import type { ApiNode, ApiNodeParts } from '../roles/api-node.ts';
import type { RoleContext } from '../roles/context.ts';
import { openDataPlane } from '../roles/data-plane.ts';
import type { DataPlane } from '../roles/plane-interfaces.ts';
import { closeServer, listenForApi, serveObjects } from './api-listener.ts';
import { ControlProcess } from './control-process.ts';
import { type ServedDataPlane, socketsOf } from './handover.ts';
import { remoteControlPlane } from './remote-control-plane.ts';
import { serveRows } from './remote-rows.ts';
import type { Supervisor } from './supervisor.ts';

/** Step 1; the function that it returns does the others. */
export function startTwoProcesses(
  { folder, supervisor }: { readonly folder: DataFolder; readonly supervisor: Supervisor },
  context: RoleContext,
  opened: Undo,
): (parts: ApiNodeParts) => Promise<ApiNode> {
  const { clusterId, name, settings, log } = context;
  const retriesFirstStart = supervisor.restarts > 0;
  const child = new ControlProcess({
    folder,
    log,
    retriesFirstStart,
    clock: systemClock,
    stallMsMax: settings.cloud.controlPlaneStallMs,
  });
  opened.add(() => child.close());
  meterControlPlane(child, context);
  const sockets = socketsOf(folder);
  const control = remoteControlPlane(child, sockets.hosts);
  return async (parts) => {
    const { place, only, salt, pid, preparesMachine } = parts;
    const dataPlane = await openDataPlane(parts, () => control, context, opened);
    const { data } = dataPlane;
    await dataPlane.listenForVolumes();
    data.tls?.tls.follow((pair) => void child.find('opened')?.replaceCertificate(pair));
    const { closeMs } = settings.proxy;
    const listen = async (): Promise<void> => {
      await dataPlane.listenForObjects();
      const api = await listenForApi({
        address: addressOf(place, 'identity'),
        tls: data.tls?.tls,
        proxies: trustedProxiesOf(settings.api),
        data,
        control: child,
        socketPath: sockets.api,
        closeMs,
      });
      opened.add(() => api.close());
      const forChild = await listenForChild(sockets.objects, data);
      opened.add(() => closeServer(forChild, 0));
      // Again, so that it stops before what it uses.
      opened.add(() => child.close());
    };
    let listening = retriesFirstStart ? listen() : undefined;
    await listening;
    child.hand(() => ({
      data: served(data),
      listenForObjects: () => (listening ??= listen()),
      parts: { place, only, salt, pid, preparesMachine, apiSocket: sockets.api },
      context: { clusterId, name, settings },
    }));
    if (!retriesFirstStart) await child.started;
    await dataPlane.listenForOperators();
    return { info: () => child.started, status: data.status };
  };
}

function served({ tls, tables, swift: _swift, s3: _s3, ...rest }: DataPlane): ServedDataPlane {
  return {
    ...rest,
    tls: tls && {
      pair: tls.tls.pair,
      authority: tls.authority,
      currentPair: async () => tls.tls.pair,
    },
    tables: serveRows(tables),
  };
}

async function listenForChild(path: string, data: DataPlane): Promise<Server> {
  const options = { requestTimeout: 0, maxHeaderSize: 65_536 };
  const server = createServer(options, (request, response) => {
    if (!serveObjects(data, request, response)) response.writeHead(404).end();
  });
  acceptForwarded(server);
  await listenPrivately(server, path);
  return server;
}

function meterControlPlane(child: ControlProcess, { metrics }: RoleContext): void {
  new Gauge({
    name: 'pileus_control_plane_up',
    help: '1 while the control plane answers.',
    registers: [metrics],
    collect() {
      this.set(child.find('listening') === undefined ? 0 : 1);
    },
  });
}
