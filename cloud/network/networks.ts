/** The public interface of the network service. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { Failure, type Net } from '#common';
import type { MountableService } from '#core/api';
import { balancingOf } from './balancing/balancing.ts';
import type { Balancing } from './balancing/interface.ts';
import { prepareVipPorts } from './balancing/vip-ports.ts';
import type { CoreOptions } from './core.ts';
import { type ExternalTraffic, externalTraffic } from './external-traffic.ts';
import { createCore } from './functions/declarations.ts';
import type { FunctionKey, FunctionStatus, NetworkFunctions } from './functions/interface.ts';
import { type BackendOptions, type HostPlan, NetworkBackend } from './host/backend.ts';
import type { HostNetwork, HostNetworkStatus } from './host/host-network.ts';
import type { HostMetadataRequest } from './host/host-shapes.ts';
import type { HostProblem } from './host/managed-host.ts';
import type { MetadataHandler } from './host/metadata.ts';
import { PortStatusWatch } from './host/port-status-watch.ts';
import { RemoteHost, type RemoteHostParts } from './host/remote-host.ts';
import type { Uplink } from './host/switch.ts';
import { machinePorts } from './machine-ports.ts';
import { identifyGuest } from './metadata-guests.ts';
import { ModelCache } from './ovn/model.ts';
import type { Drift } from './ovn/reconciler.ts';
import { ensurePublic, hostAddress } from './resources/public-network.ts';
import { declareQuotas } from './resources/quotas.ts';
import { wireguardHooks } from './resources/vpn/remote-users.ts';
import { ipsecHooks } from './resources/vpn/tunnels.ts';
import { type ServerPorts, serverPorts } from './servers.ts';
import { type Authenticate, networkService } from './service.ts';
import { detectorHooks } from './taps/alerts.ts';
import { detectors } from './taps/documents.ts';
import { relayKind } from './taps/mirroring.ts';
import { findOffenders, type Offender } from './tenancy/offenders.ts';

export interface NetworksOptions extends CoreOptions {
  readonly authenticate: Authenticate;
}

export interface ConnectOptions extends Pick<BackendOptions, 'folder' | 'prepare' | 'cluster'> {
  readonly net: Net;
  readonly hosts: readonly HostPlan[];
}

export interface Networks {
  readonly service: MountableService;
  readonly servers: ServerPorts;
  readonly balancing: Balancing;
  readonly machines: ReturnType<typeof machinePorts>;
  readonly functions: NetworkFunctions;
  readonly hosts: {
    get(name: string): HostNetwork | undefined;
    names(): readonly string[];
    datapaths: NetworkBackend['datapaths'];
    /** Prepares for remote hosts by giving this machine a tunnel address. */
    expectOthers(uplink: Uplink): Promise<void>;
    /** Registers a connected host. Returns a function that unregisters it. */
    join(host: RemoteHostParts): () => void;
    remove(name: string): Promise<void>;
    /** Connects to the southbound database as this chassis. Fails while OVN is not running. */
    southAs(chassis: string): Promise<Duplex>;
  };
  readonly metadata: {
    serve(handler: MetadataHandler): void;
    /** Serves a metadata request that a remote host forwarded for one of its guests. */
    answer(
      question: HostMetadataRequest,
      request: IncomingMessage,
      response: ServerResponse,
    ): Promise<void>;
  };
  /** Creates the external network `public`, unless it has ever been created. */
  ensurePublic(projectId: string, range: string): Promise<void>;
  hostAddress(): Promise<string | undefined>;
  /** Resources that reach into other projects; earlier releases allowed them. */
  offenders(): Promise<Offender[]>;
  /** A one-time step, which precedes `connect`. */
  prepareVipPorts(): Promise<void>;
  /** Connects the service to OVN, whose daemons start on demand. */
  connect(options: ConnectOptions): Promise<void>;
  outsideTraffic(): Promise<readonly ExternalTraffic[]>;
  status(): HostNetworkStatus & {
    readonly drift?: Drift & { readonly restarts: number };
    readonly hosts?: readonly HostProblem[];
    readonly functions?: readonly (FunctionKey & FunctionStatus)[];
  };
  close(): Promise<void>;
}

export async function createNetworks(options: NetworksOptions): Promise<Networks> {
  const core = createCore(options);
  core.functions.register('ipsec', { ...ipsecHooks(core), isTunnel: true });
  core.functions.register('wireguard', { ...wireguardHooks(core), isTunnel: true });
  core.functions.register(relayKind, {});
  for (const kind of detectors) core.functions.register(kind, detectorHooks(core));
  declareQuotas(core);
  let backend: NetworkBackend | undefined;
  let handler: MetadataHandler | undefined;
  /** Kept while there are offenders, which each `status` checks again. */
  let offending: ModelCache | undefined;
  const up = new PortStatusWatch();
  return {
    service: networkService(core, options.authenticate),
    servers: serverPorts(core, up),
    balancing: balancingOf(core, () => backend?.vips),
    machines: machinePorts(core, serverPorts(core, up), (name) => backend?.host(name)),
    functions: core.functions,
    hosts: {
      get: (name) => backend?.host(name),
      names: () => backend?.hostNames ?? [],
      datapaths: async () => (await backend?.datapaths()) ?? {},
      expectOthers: async (uplink) => await backend?.expectOthers(uplink),
      join: (host) => backend?.join(new RemoteHost(host)) ?? (() => undefined),
      remove: async (name) => await backend?.removeHost(name),
      southAs: async (chassis) => {
        if (backend !== undefined) return await backend.southAs(chassis);
        throw new Failure(
          'unreachable',
          'no-network',
          'Networking is disabled in this cloud: set network.backend to auto',
        );
      },
    },
    metadata: {
      serve: (input) => {
        handler = input;
        if (backend !== undefined) backend.handler = input;
      },
      answer: async ({ networkId, address, host }, request, response) => {
        const who = await identifyGuest(core, networkId, address, host);
        if (who === undefined) response.writeHead(404).end('404 Not Found\n');
        else if (handler === undefined)
          response.writeHead(503).end('The metadata service is starting. Try again shortly.\n');
        else handler(request, response, who);
      },
    },
    ensurePublic: (projectId, range) => ensurePublic(core, projectId, range),
    hostAddress: () => hostAddress(core),
    offenders: async () => {
      const cache = offending ?? new ModelCache(core);
      const found = findOffenders(await cache.read());
      offending = found.length > 0 ? cache : undefined;
      return found;
    },
    prepareVipPorts: () => prepareVipPorts(core),
    connect: async (connection) => {
      const { clock, log, observers } = core;
      backend = new NetworkBackend({ ...connection, core, clock, log, observers, up });
      backend.handler = handler;
      await backend.open();
    },
    outsideTraffic: async () =>
      await externalTraffic(core, (await backend?.crossings()) ?? new Map()),
    status: () => {
      const drift = backend?.drift;
      return {
        ...(backend?.status() ?? { state: 'off' as const }),
        ...(drift === undefined ? {} : { drift }),
        hosts: backend?.hostProblems ?? [],
        functions: backend?.functions.list() ?? [],
      };
    },
    close: async () => await backend?.close(),
  };
}
