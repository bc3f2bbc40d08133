/** The control plane's entry point. Its arguments are the data folder and the parent's PID. */

import { Socket } from 'node:net';
import {
  createLogger,
  createMetrics,
  dieWithParent,
  Forwarder,
  type Logger,
  repeat,
  restoreSockets,
  ServerTls,
  systemClock,
  systemNet,
  systemRandom,
  WorkHealth,
} from '#common';
import { watchIdleMemory } from '#common/system/idle-memory';
import { processTime } from '#common/time/timeline';
import { dataFolder } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import { nodeJobs } from '#membership/status/jobs';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import { type OpenedIdentity, openIdentity, openServices } from '../control-plane/control-plane.ts';
import { hostSocketOf } from '../host/guest-sockets.ts';
import { sendGatewayError } from '../interfaces/api-listener.ts';
import type { DataPlane, ObjectApi } from '../interfaces/plane-interfaces.ts';
import { createMemoryBudget } from '../memory-budget.ts';
import type { ServerContext } from '../process/context.ts';
import { systemMachine } from '../workers/system-machine.ts';
import {
  type ControlRoot,
  type Handover,
  linkDescriptor,
  type ServedControlPlane,
  type ServedDataPlane,
} from './handover.ts';
import { receiveHosts } from './host-connections.ts';
import { remoteRows } from './remote-rows.ts';

const [root = '', parent] = process.argv.slice(2);
const folder = dataFolder(root);
const sockets = socketsOf(folder);
const opened = new AsyncDisposableStack();
/** The current start step, which a stop waits for. */
let step: Promise<unknown> = Promise.resolve();
/** Opened with the handover, before the first call to the data plane. */
let log: Logger | undefined;
let isStopping = false;

function oneAtATime<T>(work: () => Promise<T>): Promise<T> {
  const next = step.then(work, work);
  step = next;
  return next;
}

function stop(): void {
  if (isStopping) return;
  isStopping = true;
  void oneAtATime(async () => {
    await opened.disposeAsync();
    // Libraries may leave handles open. All of our own data is closed and synced.
    process.exit(0);
  });
}

const open: ControlRoot['open'] = async (handover) => {
  const context = contextOf(handover);
  const data = remoteDataPlane(handover.data);
  const base = await openIdentity({ ...handover.parts, folder, data, context }, opened);
  return { openServices: () => oneAtATime(() => serve(base, handover)) };
};

async function serve(base: OpenedIdentity, handover: Handover): Promise<ServedControlPlane> {
  const { context, data } = base;
  const plane = await openServices({ ...base, objectApi: remoteObjectApi() }, opened);
  const { takeHost, stored, ...control } = plane.control;
  const hosts = await receiveHosts({ net: systemNet, path: sockets.hosts }, takeHost);
  opened.defer(() => hosts.close());
  const run = () => restoreSockets(folder.path('run'));
  repeat({ ...context, name: 'check of the sockets', everyMs: 5_000, run }, opened);
  const idleMemory = watchIdleMemory(systemClock);
  opened.defer(() => idleMemory.close());
  const failingWork = () => context.work.failing().map((work) => ({ ...work, node: context.name }));
  return {
    control: {
      ...control,
      metrics: () => context.metrics.metrics(),
      status: async () => ({
        ...(await control.status()),
        jobs: nodeJobs('', [context.work.jobs.list()]),
      }),
      failingWork: async () => [...failingWork(), ...(await control.failingWork())],
    },
    stored: async (accounts) => accounts.forEach(stored),
    replaceCertificate: async (pair) => data.tls?.tls.replace(pair),
    info: plane.info,
    listen: () =>
      oneAtATime(async () => {
        // The certificate may have been renewed before `replaceCertificate` was available.
        const pair = await handover.data.tls?.currentPair();
        if (pair !== undefined) data.tls?.tls.replace(pair);
        await plane.listen();
      }),
    startWork: () => oneAtATime(plane.startWork),
  };
}

function contextOf({ context }: Handover): ServerContext {
  const level = context.settings.cloud.logLevel;
  const work = new WorkHealth(systemClock);
  log = createLogger({ level, file: folder.path('log', 'pileus.log'), health: work });
  const metrics = createMetrics({ process: true, processPrefix: 'pileus_control_plane_' });
  const system = {
    machine: systemMachine(),
    clock: systemClock,
    random: systemRandom,
    net: systemNet,
  };
  const memoryBudget = createMemoryBudget(system.machine);
  return { ...context, ...system, log, metrics, memoryBudget, work, observers: { work } };
}

function remoteObjectApi(): ObjectApi {
  const forwarder = new Forwarder(sockets.objects);
  const forward: ObjectApi['swift'] = (request, response) =>
    forwarder.request(request, response, () =>
      sendGatewayError(
        response,
        502,
        'The object store closed the connection before it answered. Retry the request',
      ),
    );
  return { swift: forward, s3: forward };
}

function remoteDataPlane({ tls, tables, gateway, ...rest }: ServedDataPlane): DataPlane {
  return {
    ...rest,
    tls: tls && { tls: new ServerTls(tls.pair), authority: tls.authority },
    tables: remoteRows(tables),
    gateway: { ...gateway, socketOf: (host) => hostSocketOf(folder, host) },
  };
}

dieWithParent(Number(parent));
process.on('SIGTERM', stop);
// A terminal signals the whole process group, but the data plane decides when this process stops.
process.on('SIGINT', () => undefined);
const served: ControlRoot = {
  ping: async (timeline) => {
    processTime.timeline = timeline;
  },
  open: (handover) => oneAtATime(() => open(handover)),
};
const link = new RpcChannel(new Socket({ fd: linkDescriptor }), {
  peer: 'data plane',
  root: async () => served,
  onError: (error) => log?.warn({ err: error }, 'a background call to the data plane failed'),
});
// Exit at once, so that no step mistakes the data plane's death for a failure and rolls back.
void link.ended.then(() => process.kill(process.pid, 'SIGKILL'));
