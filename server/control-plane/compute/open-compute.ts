/** Opens the compute service and this machine's hypervisors. */

import { networkInterfaces } from 'node:os';
import type { Images } from '#cloud/image';
import type { Networks } from '#cloud/network';
import {
  type Compute,
  type ComputeHost,
  createCompute,
  type DeploymentSource,
  GuestShutdowns,
  type ServerVolumes,
  type ServiceCalls,
  type SignalHandler,
} from '#compute-hooks';
import { authenticatorFor } from '#core/identity';
import { type DataFolder, guestsFolder } from '#membership/folder/data-folder';
import { isWildcard } from '#membership/ports';
import type { CloudStatus } from '#membership/status/cloud-status';
import { openHypervisor } from '../../host/hypervisor.ts';
import type { GatewayCalls } from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import { usableSpace } from '../usable-space.ts';

export interface ComputeParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'identity'> {
  /** The hosts that run in this process. */
  readonly localHosts: readonly string[];
  readonly listenHost: string;
  readonly takeSignal: SignalHandler;
  readonly deploymentsFor: DeploymentSource;
  readonly folder: DataFolder;
  readonly gateway: GatewayCalls;
  readonly images: Images;
  readonly volumes: ServerVolumes;
  readonly networks: Networks;
  readonly services: ServiceCalls;
  /** The API's base URL, for console links. */
  readonly api: string;
  readonly status: () => Promise<CloudStatus>;
}

export async function openCompute(
  parts: ComputeParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Compute & { readonly localGuests: readonly GuestShutdowns[] }> {
  const { state, operations, quotas, identity, gateway, networks } = parts;
  const { settings, random } = context;
  const hosts: ComputeHost[] = [];
  const localGuests: GuestShutdowns[] = [];
  for (const [at, name] of parts.localHosts.entries()) {
    const hypervisor = await openHypervisor(guestsFolder(parts.folder, at), context);
    opened.defer(() => hypervisor.close());
    const shutdowns = new GuestShutdowns(hypervisor, context.clock);
    localGuests.push(shutdowns);
    // Compute and networking use the same host names.
    const network = networks.hosts.get(name);
    hosts.push({
      name,
      address: ownAddress(parts.listenHost),
      ...(network === undefined ? {} : { network }),
      hypervisor: { ...hypervisor, watch: shutdowns.watch },
      hasShutDown: shutdowns.hasShutDown,
      nbdSocketPath: gateway.socketOf(name),
      space: async () => usableSpace(await parts.status()),
    });
  }
  const compute = await createCompute({
    state,
    operations,
    quotas,
    takeSignal: parts.takeSignal,
    deploymentsFor: parts.deploymentsFor,
    engine: gateway.volumes,
    images: parts.images.forVolumes,
    volumes: parts.volumes,
    services: parts.services,
    // Without a network backend, ports would never become active.
    ...(settings.network.backend === 'none' ? {} : { ports: networks.servers }),
    hosts,
    functionUsage: () => networks.functions.usage(),
    settings: settings.compute,
    consoleUrl: `${parts.api}/compute-console`,
    clock: context.clock,
    random,
    log: context.log.child({ room: 'compute' }),
    observers: context.observers,
    authenticate: {
      compute: authenticatorFor(identity, 'compute'),
      placement: authenticatorFor(identity, 'placement'),
    },
    standings: identity,
    projects: { exists: (id) => identity.hasProject(id), isAdmin: identity.isAdmin },
  });
  opened.defer(() => compute.close());
  networks.functions.placeWithin(compute.freeMemoryMib);
  return { ...compute, localGuests };
}

function ownAddress(listenHost: string): string | undefined {
  if (!isWildcard(listenHost)) return listenHost;
  const all = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses);
  return all.find(({ internal, family }) => !internal && family === 'IPv4')?.address;
}
