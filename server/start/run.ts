/** `pileus run`: storage nodes and API nodes as separate processes. */

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  createLogger,
  type Failure,
  pollUntil,
  systemClock,
  systemNet,
  systemRandom,
  WorkHealth,
} from '#common';
import { burstPauseMs, watchIdleMemory } from '#common/system/idle-memory';
import { nodeClockCalls } from '#membership/clock/node-clocks';
import { openProcessClock } from '#membership/clock/process-clock';
import { type ClusterMap, loadMap, saveMap } from '#membership/cluster-map';
import type { ClusterPort } from '#membership/cluster-port';
import { closeDevices } from '#membership/disks/close-devices';
import { claimWhenFree, dataFolder, releaseDataFolder } from '#membership/folder/data-folder';
import { FolderKeys } from '#membership/keys/folder-keys';
import { Membership } from '#membership/membership';
import { ApiNodeStartup } from '#membership/nodes/api-node-startup';
import { stayConnected } from '#membership/nodes/controller-connection';
import { connectNodes } from '#membership/nodes/node-connections';
import { NodeRepair } from '#membership/nodes/node-repair';
import { fitsSocket, localSocketAt, nodeSocketName } from '#membership/nodes/node-socket';
import { NodeWitness } from '#membership/nodes/node-witness';
import { addressOf, portOf } from '#membership/ports';
import { certificateCalls } from '#membership/tls/certificate-updates';
import {
  openNodeCertificate,
  readNodeCertificate,
  readRequired,
} from '#membership/tls/node-certificate';
import { ownCertificates } from '#membership/tls/own-certificates';
import { decodeRingFile } from '#ring';
import { type CallHandler, type DeviceServer, serveDevices, type TlsIdentity } from '#wire';
import { openGuard } from '../data-plane/open-guard.ts';
import { createMemoryBudget } from '../memory-budget.ts';
import type { ServerContext } from '../process/context.ts';
import { watchDataFolder } from '../process/folder-watch.ts';
import { reloadAllCertificates, serveFromWorkers } from '../workers/device-workers.ts';
import { systemMachine } from '../workers/system-machine.ts';
import { processJobs, startWorkers } from '../workers/worker-threads.ts';
import { firstSignal } from './first-signal.ts';
import type { NodeConfig } from './node-config.ts';
import { notifySystemdReady } from './start-steps.ts';
import { openStorageNode } from './storage-node.ts';

type Print = (line: string) => void;

/** How long a storage node waits for the controller before it reports that it is ready. */
const vouchMsMax = 3_000;

/**
 * An API node with a copy of the first node's certificate follows the address in that certificate.
 */
function controllerOf(config: NodeConfig): ClusterPort | undefined {
  if (config.controller !== undefined || config.name === 'front') return config.controller;
  const { subject, subjectAltName = '' } = new X509Certificate(
    readNodeCertificate(config).certificate,
  );
  const host = subjectAltName.split(', ')[1]?.replace(/^(DNS|IP Address):/, '');
  const [first] = config.nodes;
  if (!subject.endsWith('CN=front') || host === undefined || first === undefined) return undefined;
  return addressOf({ host, portBase: first.port - portOf(0, 'storage') }, 'hosts');
}

function saltOf(config: NodeConfig): Buffer {
  return Buffer.from(readRequired(join(config.secrets, 'salt')).toString('utf8').trim(), 'hex');
}

function hasSalt(config: NodeConfig): boolean {
  return fs.existsSync(join(config.secrets, 'salt'));
}

async function contextOf(config: NodeConfig, opened: AsyncDisposableStack): Promise<ServerContext> {
  const { clusterId, name, settings } = config;
  const file = join(config.data, 'log', 'pileus.log');
  const [level, work] = [settings.cloud.logLevel, new WorkHealth(systemClock)];
  const observers = { work };
  const machine = systemMachine();
  const log = createLogger({ level, file, health: work }).child({ node: config.name });
  machine.prepare(settings, { log, observers }, opened);
  const role = controllerOf(config) === undefined ? 'single' : 'node';
  const timed = { folder: dataFolder(config.data), settings: settings.cloud, machine };
  return {
    time: await openProcessClock({ ...timed, log, role }, opened),
    clusterId,
    name,
    settings,
    clock: systemClock,
    random: systemRandom,
    net: systemNet,
    memoryBudget: createMemoryBudget(machine),
    machine,
    log,
    metrics: machine.createMetrics(),
    observers,
    work,
  };
}

/** Runs a role until a signal arrives, or until `refusal` is aborted, which fails the process. */
async function live(
  config: NodeConfig,
  print: Print,
  open: (opened: AsyncDisposableStack, refusal: AbortController) => Promise<void>,
): Promise<void> {
  const folder = dataFolder(config.data);
  await claimWhenFree(folder);
  const stopped = firstSignal();
  const refusal = new AbortController();
  const refused = once(refusal.signal, 'abort');
  {
    await using opened = new AsyncDisposableStack();
    opened.defer(() => releaseDataFolder(folder));
    await open(opened, refusal);
    print(`${config.name} is ready`);
    notifySystemdReady();
    const idleMemory = watchIdleMemory(systemClock, { pauseMs: burstPauseMs });
    opened.defer(() => idleMemory.close());
    await Promise.race([stopped, refused]);
    refusal.signal.throwIfAborted();
  }
  process.exit(0);
}

const reportsOf = (context: ServerContext, calls: Readonly<Record<string, CallHandler>> = {}) => ({
  calls: { ...calls, ...(context.time && nodeClockCalls(context.time.keeper)) },
  work: context.work,
  jobs: () => processJobs(context, context.name),
});

export function runStorage(config: NodeConfig, print: Print): Promise<void> {
  return live(config, print, async (opened, refusal) => {
    const folder = dataFolder(config.data);
    const machine = {
      folder,
      devices: Math.max(1, config.devices.length),
      deviceIds: config.devices,
    };
    const context = await startWorkers(await contextOf(config, opened), machine, opened);
    watchDataFolder({ folder }, context, opened);
    const expectsWitnesses = config.controller !== undefined;
    const guard = await openGuard({ folder, expectsWitnesses }, context, opened);
    const node = await openStorageNode(folder, config, { ...context, guard });
    opened.defer(() => closeDevices(node.devices, context.clock));
    const { devices, epochs } = node;
    const { settings, log } = context;
    let nearby: DeviceServer | undefined;
    const shared = {
      devices,
      ringEpochs: epochs,
      cluster: config.clusterId,
      settings: settings.wire,
      clock: systemClock,
      random: context.random,
      log,
    };
    const path = join(config.data, 'run', nodeSocketName);
    // Listens before the port, so that a local client never falls back to TLS.
    if (settings.wire.transport !== 'grpc' && fitsSocket(path) && hasSalt(config)) {
      nearby = await serveDevices({ ...shared, ...localSocketAt(path, saltOf(config)) });
      opened.defer(() => nearby?.close());
    }
    const address = { host: config.host, port: config.port };
    const { controller, name, secrets } = config;
    const controllers = () => [...(controller ? [controller] : []), ...(node.map()?.members ?? [])];
    const tls = openNodeCertificate({ ...context, secrets, controllers }, opened);
    const served = { devices, address, tls, ringEpochs: epochs };
    const endStale = await serveFromWorkers(served, context, opened);
    if (controller === undefined) return;
    const connect = connectNodes(
      { tls, salt: hasSalt(config) ? saltOf(config) : undefined },
      context,
    );
    const repair = new NodeRepair({ folder, devices, connect, context });
    opened.defer(() => repair.close());
    await repair.follow(node.map());
    const adopt = async (map: ClusterMap) => {
      await node.adopt(map);
      nearby?.endStale();
      await endStale();
      await repair.follow(node.map());
      return epochs.current;
    };
    const reload = () => reloadAllCertificates(context);
    const calls = { ...repair.calls, ...certificateCalls({ secrets, name, tls, reload }) };
    stayConnected(
      {
        name,
        role: 'storage',
        witness: new NodeWitness(guard, settings.cloud.witnessWaitMs),
        address,
        controllers,
        tls,
        log,
        clock: context.clock,
        adopt,
        refused: (mismatch) => refusal.abort(mismatch),
        ...reportsOf(context, calls),
      },
      opened,
    );
    const polling = { clock: context.clock, everyMs: 20, limitMs: vouchMsMax };
    await pollUntil(polling, () => guard.isOpen);
  });
}

export function runApiNode(config: NodeConfig, print: Print): Promise<void> {
  return live(config, print, async (opened, refusal) => {
    // A storage process should neither load these modules nor keep them in memory.
    const { startPlanes } = await import('./start-planes.ts');
    const { localControlPlane } = await import('../planes/local-control-plane.ts');
    const folder = dataFolder(config.data);
    const context = await startWorkers(
      await contextOf(config, opened),
      { folder, devices: 0 },
      opened,
    );
    watchDataFolder({ folder }, context, opened);
    const salt = saltOf(config);
    const baseAddress = { host: config.host, portBase: config.port };
    const controller = controllerOf(config);
    const controllers = () => [controller ?? addressOf(baseAddress, 'hosts')];
    const tls = openNodeCertificate({ ...context, secrets: config.secrets, controllers }, opened);
    const membership = membershipOf(config, context, { tls, isFollower: controller !== undefined });
    opened.defer(() => membership.close());
    const link = new AsyncDisposableStack();
    opened.use(link);
    const opening = new ApiNodeStartup(async (map) => {
      await membership.adopt(map);
      return membership.map.epoch;
    });
    const { name } = config;
    if (controller !== undefined) {
      const refused = (mismatch: Failure) => {
        refusal.abort(mismatch);
        opening.onUnreachable();
      };
      const parts = {
        name,
        role: 'front',
        controllers,
        adopt: (map: ClusterMap) => opening.receive(map),
        onUnreachable: () => opening.onUnreachable(),
        refused,
      } as const;
      stayConnected(
        { ...parts, tls, log: context.log, clock: context.clock, ...reportsOf(context) },
        link,
      );
      await opening.begin(systemClock);
      refusal.signal.throwIfAborted();
    }
    const options = { folder, isSeparate: false, retriesFirstStart: false };
    const controlPlane = localControlPlane(options, context, opened);
    controlPlane.process.start();
    await startPlanes(
      {
        folder,
        nodeTls: tls,
        issuer: ownCertificates({ folder, isDeferred: false }, context, opened),
        baseAddress,
        membership,
        guard: await openGuard({ folder, expectsWitnesses: false }, context, opened),
        salt,
        masterKeys: new FolderKeys({ folder, salt }),
        soleCoordinator: false,
        controlPlane,
        controlPlaneName: name,
        isMember: false,
        only: 'all',
        tls,
      },
      context,
      opened,
    );
    // Disconnect first, so that no new map arrives during the close.
    opened.use(link);
    opening.opened();
  });
}

function membershipOf(
  config: NodeConfig,
  context: ServerContext,
  { tls, isFollower }: { readonly tls: TlsIdentity; readonly isFollower: boolean },
): Membership {
  const folder = dataFolder(config.data);
  const { clusterId } = config;
  const known = loadMap(folder);
  const map = known ?? {
    clusterId,
    epoch: 1,
    nodes: config.nodes,
    ring: decodeRingFile(readRequired(config.ring ?? join(config.data, 'ring', 'storage.ring.gz'))),
  };
  if (known === undefined) saveMap(folder, map);
  const salt = saltOf(config);
  return new Membership({
    map,
    local: new Map(),
    clock: systemClock,
    log: context.log,
    isFollower,
    saveMap: (next) => saveMap(folder, next),
    connect: connectNodes({ tls, salt }, context),
  });
}
