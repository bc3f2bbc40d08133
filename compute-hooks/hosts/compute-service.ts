/** The public interface of the compute service. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { MountableService, RawHandler, UpgradeHandler } from '#core/api';
import type { Differences } from '#core/operations';
import { Evacuations } from '../availability/evacuations.ts';
import { forecastHosts, type HostForecast } from '../availability/forecast.ts';
import { servePage } from '../consoles/pages.ts';
import { ConsoleProxy } from '../consoles/proxy.ts';
import { ComputeCore, type ComputeCoreOptions, type ComputeHost } from '../core.ts';
import type { BareMetalNodes } from '../drivers/bare-metal/node-driver.ts';
import { followNodes } from '../drivers/bare-metal/node-hosts.ts';
import { onVolumeExtended } from '../guests/extended-volumes.ts';
import { type GuestIdentity, MetadataService } from '../metadata/service.ts';
import type { Initiator } from '../operations.ts';
import { placementService } from '../placement/service.ts';
import { ensureFlavors } from '../resources/flavors.ts';
import { type Authenticate, computeService } from '../service.ts';
import { changeServerWorkflow } from '../workflows/change-server.ts';
import { createServerWorkflow } from '../workflows/create-server.ts';
import { deleteServerWorkflow } from '../workflows/delete-server.ts';
import { compareServers, isServerDisk } from './compare.ts';
import type { ServerComparison } from './compare-disks.ts';
import { ensureContainerDefault } from './container-access.ts';
import { type DrainedServer, drainHost, planDrain } from './drain.ts';
import { type MaintenanceAction, maintainHost } from './host-maintenance.ts';
import { freeMemoryMib } from './host-views.ts';
import { HostRegistry } from './hosts.ts';
import { forgetLostHosts } from './lost-hosts.ts';
import { type MeasuredServer, measuredServers } from './measured-servers.ts';

export interface ComputeOptions extends ComputeCoreOptions {
  /** One per service type, because a credential's access rules name the service. */
  readonly authenticate: Readonly<Record<'compute' | 'placement', Authenticate>>;
}

export interface Compute {
  readonly service: MountableService;
  readonly placement: MountableService;
  readonly consoles: { readonly serve: RawHandler; readonly upgrade: UpgradeHandler };
  /** Serves a metadata request from a guest that the network service has identified. */
  answerGuest(
    request: IncomingMessage,
    response: ServerResponse,
    who: GuestIdentity,
  ): Promise<void>;
  diskGrown(volumeId: string, sizeGib: number): Promise<void>;
  /** Registers a remote host. Returns a function that unregisters it. */
  join(host: ComputeHost): Promise<() => void>;
  followNodes(nodes: BareMetalNodes): Promise<void>;
  /** Migrates all servers off a host; `plan` is a dry run. */
  readonly emptying: {
    plan(host: string): Promise<readonly DrainedServer[]>;
    begin(host: string, initiator: Initiator): Promise<readonly DrainedServer[]>;
    maintain(host: string, action: MaintenanceAction): Promise<string[]>;
  };
  readonly evacuations: Evacuations;
  forecast(): Promise<readonly HostForecast[]>;
  /** What neither servers nor network functions have taken, by host name. */
  freeMemoryMib(): Promise<ReadonlyMap<string, number>>;
  measured(): AsyncIterable<MeasuredServer>;
  /** Adopts the guests that kept running while this process was down. */
  reconcile(): Promise<void>;
  /** After a restore of the database. */
  compare(comparison: ServerComparison): Differences;
  forgetLostHosts(): Promise<void>;
  isServerDisk(volumeId: string): Promise<boolean>;
  close(): Promise<void>;
}

/** Registers the workflows, quotas and hosts, and creates the default flavors. */
export async function createCompute(options: ComputeOptions): Promise<Compute> {
  const core = new ComputeCore(options);
  options.operations.add([
    createServerWorkflow(core),
    deleteServerWorkflow(core),
    changeServerWorkflow(core),
  ]);
  await ensureFlavors(core);
  await ensureContainerDefault(core);
  const registry = new HostRegistry(core);
  await registry.open();
  const metadata = new MetadataService(core);
  const consoles = new ConsoleProxy(core);
  return {
    consoles: {
      serve: servePage,
      upgrade: (request, socket, head) => consoles.upgrade(request, socket, head),
    },
    answerGuest: (request, response, who) => metadata.handle(request, response, who),
    service: computeService(core, options.authenticate.compute),
    placement: placementService(core, options.authenticate.placement),
    diskGrown: (volumeId, sizeGib) => onVolumeExtended(core, volumeId, sizeGib),
    join: (host) => registry.join(host),
    followNodes: (nodes) => followNodes(core, nodes, (host) => registry.join(host)),
    emptying: {
      plan: (host) => planDrain(core, host),
      begin: (host, initiator) => drainHost(core, host, initiator),
      maintain: (host, action) => maintainHost(core, host, action),
    },
    evacuations: new Evacuations(core),
    forecast: () => forecastHosts(core),
    freeMemoryMib: () => freeMemoryMib(core),
    measured: () => measuredServers(core),
    reconcile: () => registry.reconcile(),
    compare: (comparison) => compareServers(core, comparison),
    forgetLostHosts: () => forgetLostHosts(core),
    isServerDisk: (volumeId) => isServerDisk(core, volumeId),
    close: async () => {
      consoles.close();
      await registry.close();
    },
  };
}
