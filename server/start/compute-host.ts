/**
 * `pileus run compute`: a machine that runs guests for a controller elsewhere.
 *
 * 1. The hypervisor adopts running guests. Local sockets relay NBD and OVN to the controller.
 * 2. The host connects to the controller, which then calls it to manage guests and ports.
 * 3. A lost connection is retried forever, in a cluster at the next member. Guests keep running,
 *    and their disk requests wait.
 */

import * as fs from 'node:fs';
import { connect as connectSocket, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { TLSSocket } from 'node:tls';
import { type NetworkHost, openNetworkHost } from '#cloud/network';
import { prepareNetworkHost } from '#cloud/network/machine/requirements';
import {
  createLogger,
  Failure,
  listenPrivately,
  systemClock,
  systemNet,
  systemRandom,
  WorkHealth,
} from '#common';
import { applyInstallSetting } from '#common/system/environment';
import { installPackages } from '#common/system/packages';
import { GuestShutdowns, hypervisorCalls } from '#compute-hooks';
import { quiesceContainers } from '#compute-hooks/drivers/container/quiesce';
import { KnownMembers } from '#hosts/known-members';
import { metadataRelay } from '#hosts/metadata-relay';
import { hostTag, uplinkOf } from '#hosts/registry';
import { nodeClockCalls } from '#membership/clock/node-clocks';
import { openProcessClock } from '#membership/clock/process-clock';
import { alpn, tlsTo } from '#membership/cluster-port';
import { claimWhenFree, dataFolder, releaseDataFolder } from '#membership/folder/data-folder';
import { OutageLog } from '#membership/nodes/outage';
import { workCalls } from '#membership/status/peer-work';
import { certificateCalls } from '#membership/tls/certificate-updates';
import { reloadCertificates } from '#membership/tls/certificates';
import { openNodeCertificate, readNodeCertificate } from '#membership/tls/node-certificate';
import { releaseMismatch, version } from '#membership/version';
import {
  type CallHandler,
  connectWithinCluster,
  isProtocolRefused,
  serveCalls,
  type TlsIdentity,
} from '#wire';
import { allowGuestAccess, ensureGuestSocketFolder } from '../host/guest-sockets.ts';
import { openHypervisor } from '../host/hypervisor.ts';
import { serveControl } from '../operator/server.ts';
import { systemMachine } from '../workers/system-machine.ts';
import { firstSignal } from './first-signal.ts';
import type { HostConfig } from './host-config.ts';
import { notifySystemdReady } from './start-steps.ts';

const reconnectMs = 1_000;
const connectMs = 5_000;

export async function runComputeHost(
  config: HostConfig,
  print: (line: string) => void,
): Promise<void> {
  const folder = dataFolder(config.data);
  applyInstallSetting(config.settings.cloud);
  await claimWhenFree(folder);
  const stopped = firstSignal();
  const host = new ComputeRole(config);
  {
    await using opened = new AsyncDisposableStack();
    opened.defer(() => releaseDataFolder(folder));
    await host.open(opened);
    print(`${config.name} is ready`);
    notifySystemdReady();
    await stopped;
  }
  process.exit(0);
}

class ComputeRole {
  private readonly config: HostConfig;
  private readonly log;
  private readonly run: string;
  private readonly tls: TlsIdentity;
  private readonly members: KnownMembers;
  private readonly sockets = new Map<TLSSocket, KnownMembers['current']>();
  private closed = false;
  private readonly work = new WorkHealth(systemClock);
  private readonly observers = { work: this.work };

  constructor(config: HostConfig) {
    this.config = config;
    this.run = join(config.data, 'run');
    const file = join(config.data, 'log', 'pileus.log');
    const level = config.settings.cloud.logLevel;
    this.log = createLogger({ level, file, health: this.work }).child({ node: config.name });
    this.tls = readNodeCertificate({ secrets: config.secrets, name: 'host' });
    this.members = new KnownMembers(config.controller, join(config.data, 'members.json'));
  }

  async open(opened: AsyncDisposableStack): Promise<void> {
    const { config, log, observers, work } = this;
    const timed = {
      folder: dataFolder(config.data),
      settings: config.settings.cloud,
      log,
      observers,
    };
    const time = await openProcessClock(
      { ...timed, machine: systemMachine(), role: 'node' },
      opened,
    );
    const renewal = { secrets: config.secrets, name: 'host', random: systemRandom, log, observers };
    openNodeCertificate(
      { ...renewal, clock: systemClock, controllers: () => [this.members.current] },
      opened,
      this.tls,
    );
    const hypervisor = await openHypervisor(join(config.data, 'guests'), {
      settings: config.settings,
      log,
      observers,
    });
    opened.defer(() => hypervisor.close());
    const shutdowns = new GuestShutdowns(hypervisor, systemClock);
    const nbdSocketPath = join(ensureGuestSocketFolder(this.run), 'nbd.sock');
    const central = join(this.run, 'ovn.sock');
    await this.relay(nbdSocketPath, () => this.toGateway(), opened);
    allowGuestAccess(nbdSocketPath);
    opened.defer(() => quiesceContainers([join(config.data, 'guests')], log));
    await this.relay(central, () => this.to(alpn.ovn), opened);
    const network = this.openNetwork(central);
    opened.defer(() => network.close());
    const control = await serveControl(
      join(this.run, 'control.sock'),
      async (name, { graceMs }) => {
        if (name === 'stop-guests') return await shutdowns.stopGuests(Number(graceMs));
        throw new Failure(
          'missing',
          'compute-host',
          `${config.data} belongs to the compute host ${config.name}: run this command on the controller`,
        );
      },
      { log, observers, net: systemNet },
    );
    opened.defer(() => control.close());
    const calls: Readonly<Record<string, CallHandler>> = {
      // A controller of release 0.6 needs `tellsShutdowns`.
      hello: async () => ({ nbdSocketPath, version, tellsShutdowns: true }),
      ...hypervisorCalls(hypervisor),
      ...shutdowns.calls,
      ...network.calls,
      ...workCalls(work),
      ...certificateCalls({
        ...renewal,
        tls: this.tls,
        reload: () => reloadCertificates(systemClock),
      }),
      ...nodeClockCalls(time.keeper),
    };
    void this.stayJoined(calls);
    opened.defer(() => {
      this.closed = true;
    });
    log.info({ controller: config.controller }, 'up');
  }

  private openNetwork(central: string): NetworkHost {
    const { config, log, observers } = this;
    const tag = hostTag(config.clusterId, config.name);
    const root = join(this.run, 'net');
    const { physicalNetworks, tunnelNic } = config.settings.network;
    return openNetworkHost({
      tag,
      central,
      log,
      observers,
      clock: systemClock,
      folder: root,
      hostname: config.name,
      namespace: `pn-${tag}`,
      ownNamespace: true,
      userspace: config.settings.network.datapath === 'userspace',
      uplink: {
        ...uplinkOf(config.tunnel.address, '', tunnelNic),
        bridge: config.tunnel.bridge,
      },
      physical: physicalNetworks,
      prepare: () => prepareNetworkHost(root),
      install: installPackages,
      answer: metadataRelay(() => joined(this.to(alpn.http)), log),
    });
  }

  private to(protocol: string): TLSSocket {
    const { authority, certificate: cert, key } = this.tls;
    const socket = connectWithinCluster(
      {
        ...tlsTo(this.members.current, authority),
        cert,
        key,
        ALPNProtocols: [protocol],
      },
      { authority, clock: systemClock },
    );
    this.sockets.set(socket, this.members.current);
    return socket.once('close', () => this.sockets.delete(socket));
  }

  private toGateway(): Socket {
    const { gateway } = this.config;
    return gateway !== undefined && !this.members.isCluster && fs.existsSync(gateway)
      ? connectSocket({ path: gateway })
      : this.to(alpn.nbd);
  }

  /** Listens on a local socket and relays each connection. */
  private async relay(
    path: string,
    onwards: () => Socket,
    opened: AsyncDisposableStack,
  ): Promise<void> {
    const open = new Set<Socket>();
    const server = createServer((near) => {
      const far = onwards();
      open.add(near);
      // The client sees the connection close, and reconnects.
      const end = () => {
        open.delete(near);
        near.destroy();
        far.destroy();
      };
      pipeline(near, far).then(end, end);
      pipeline(far, near).then(end, end);
    });
    await listenPrivately(server, path);
    opened.defer(() => {
      server.close();
      for (const socket of open) socket.destroy();
    });
  }

  /** A greeting has no version, but controllers before release 0.3 lack the protocol of members. */
  private async controllerMismatch(): Promise<Failure | undefined> {
    if (this.members.isCluster) return undefined;
    try {
      (await joined(this.to(alpn.member))).destroy();
      return undefined;
    } catch (error) {
      if (!isProtocolRefused(error)) throw error;
      return releaseMismatch('The controller');
    }
  }

  private async stayJoined(calls: Readonly<Record<string, CallHandler>>): Promise<void> {
    const outage = new OutageLog('the controller', this.log);
    while (!this.closed) {
      let isGreeted = false;
      let isAccepted = false;
      // The controller judges the answer to its greeting, and calls only a host that it accepts.
      const accepting =
        (handler: CallHandler): CallHandler =>
        (...call) => {
          if (!isAccepted) this.log.info('joined');
          isAccepted = true;
          outage.over();
          return handler(...call);
        };
      const hello: CallHandler = async (...call) => {
        this.members.greeted(call[0]);
        const mismatch = isGreeted ? undefined : await this.controllerMismatch();
        if (mismatch !== undefined) {
          // The process keeps running, because it relays the disks of its guests.
          outage.failed(mismatch);
          throw mismatch;
        }
        isGreeted = true;
        // The previous member may be frozen or cut off, and would never close the disks'
        // connections.
        for (const [other, address] of this.sockets)
          if (address !== this.members.current) other.destroy();
        // Only a controller whose term was accepted gets the other calls.
        for (const [name, handler] of Object.entries(calls)) offered[name] ??= accepting(handler);
        return await calls.hello?.(...call);
      };
      const offered: Record<string, CallHandler> = { hello };
      try {
        const socket = await joined(this.to(alpn.host));
        await serveCalls(socket, offered, { clock: systemClock, log: this.log }).ended;
        if (isGreeted && !isAccepted)
          outage.failed('it has not accepted this host. Run pileus status on the controller');
      } catch (error) {
        outage.failed(error);
      }
      if (!isGreeted) this.members.next();
      await systemClock.sleep(reconnectMs);
    }
  }
}

function joined(socket: TLSSocket): Promise<TLSSocket> {
  const late = systemClock.after(connectMs, () =>
    socket.destroy(new Error('connection timed out')),
  );
  return new Promise<TLSSocket>((resolve, reject) => {
    socket.once('secureConnect', () => resolve(socket));
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('connection closed')));
  }).finally(() => late.cancel());
}
