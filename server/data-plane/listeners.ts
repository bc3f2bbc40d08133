import { randomHex } from '#common';
import { trustedProxiesOf } from '#core/api/settings';
import { ensureSecret } from '#membership/folder/data-folder';
import { followSecret, metricsTokenFile } from '#membership/folder/replaceable-secret';
import { addressOf } from '#membership/ports';
import { openAuditOutbox } from '../interfaces/audit-rows.ts';
import type { ObjectApi } from '../interfaces/plane-interfaces.ts';
import { audited } from '../operator/audit-calls.ts';
import { dispatch } from '../operator/dispatch.ts';
import { type OperatorCall, serveControl } from '../operator/server.ts';
import type { ServerContext } from '../process/context.ts';
import { listenAdmin } from './admin-listener.ts';
import type { OpenedDataPlane } from './data-plane.ts';
import { meterStatus } from './overview/status-metrics.ts';

/** S3 and Swift, at their own ports. */
export function listenForObjects(
  plane: OpenedDataPlane,
  opened: AsyncDisposableStack,
): Promise<ObjectApi> {
  const { folder, baseAddress, masterKeys, objects, authenticator, traffic, isPaused } = plane;
  const { iamChanges, control, migration } = plane;
  const hooks = { isPaused, stored: control.stored, prepare: migration.prepare };
  const { requests } = plane.workers;
  const served = { objects, authenticator, traffic, requests, iamChanges, ...hooks };
  return plane.workers.listen(
    {
      folder,
      membership: plane.membership,
      baseAddress,
      masterKeys,
      tls: plane.listenersTls?.tls,
      served,
    },
    opened,
  );
}

/** NBD and the cluster port. */
export async function listenForVolumes(
  { gateway, baseAddress, clusterPort, shares }: OpenedDataPlane,
  { log }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  const nbd = await gateway.listen(baseAddress);
  opened.defer(() => nbd.close());
  opened.defer(() => shares.close());
  await shares.open();
  opened.defer(() => clusterPort.listener.close());
  // The control plane retries, and reports a failure as an outage of its service `hosts`.
  await clusterPort.listener.listen().catch((error: unknown) => {
    log.error({ err: error }, 'cannot listen on the port for storage nodes and compute hosts');
  });
}

/** The admin port: health and metrics. */
export async function listenForMonitors(
  {
    folder,
    baseAddress,
    control,
    members,
    data,
    allMetrics,
    census,
    listenersTls,
  }: OpenedDataPlane,
  { settings, clock, random, metrics, net, log }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  const status = () => members?.hooks()?.status() ?? data.status();
  const refreshStatus = meterStatus(status, { metrics, clock, log });
  const ofBothPlanes = async () => {
    await Promise.all([census.refresh(), refreshStatus()]);
    return (await Promise.all([(await allMetrics()).metrics(), control.metrics()])).join('\n');
  };
  const firstToken = ensureSecret(folder, metricsTokenFile, () => randomHex(random, 24));
  const token = followSecret(folder, metricsTokenFile, clock);
  const listener = await listenAdmin(addressOf(baseAddress, 'admin'), net, {
    clock,
    metrics: { contentType: metrics.contentType, metrics: ofBothPlanes },
    status,
    member: () => members?.hooks(),
    answerPeer: async (nonce) => members?.answerPeer(nonce),
    get metricsToken() {
      return token() ?? firstToken;
    },
    proxies: trustedProxiesOf(settings.api),
    tls: listenersTls?.tls,
  });
  opened.defer(() => listener.close());
}

/** The control socket. On a member, `control` routes every call, the data plane's too. */
export async function listenForOperators(
  { folder, control, members, data, objects }: OpenedDataPlane,
  { log, observers, clock, random, net, machine }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  const call: OperatorCall = (name, args, report) =>
    members?.hooks() === undefined && Object.hasOwn(data.calls, name)
      ? dispatch(data.calls, name, args, report)
      : control.call(name, args, report);
  const audit = openAuditOutbox(objects.records, { clock, random, log, observers }, opened);
  const recorded = audited(call, { audit, clock, random, machine: machine.hostname });
  const socket = await serveControl(folder.path('run', 'control.sock'), recorded, {
    log,
    observers,
    net,
  });
  opened.defer(() => socket.close());
}
