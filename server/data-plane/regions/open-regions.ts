/** Connects the link between regions to this data plane's storage, network and control plane. */

import { hostname, networkInterfaces } from 'node:os';
import { renderAddress } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { addressOf, type BaseAddress, isWildcard } from '#membership/ports';
import { ownRelease } from '#membership/version';
import type { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';
import { withIdentity } from '#replicator/regions/identity-calls';
import { invoke } from '#replicator/regions/link/remote-calls';
import { tlsTransport } from '#replicator/regions/link/tls-transport';
import { behindGate } from '#replicator/regions/link/transport';
import { openLinkEndpoint } from '#replicator/regions/link-endpoint';
import type { LinkKey } from '#replicator/regions/link-key';
import type { Regions } from '#replicator/regions/region-interfaces';
import { meterRegions, regionProblems, regionStatuses } from '#replicator/regions/region-report';
import type { JoinedRegionStatus } from '#replicator/regions/region-status';
import type { RegionStore } from '#replicator/regions/region-store';
import type { Gateway } from '../../interfaces/gateway.ts';
import {
  controlService,
  type IdentityControl,
  type LinkCalls,
  type PeerCalls,
} from '../../interfaces/region-calls.ts';
import type { RegionLogs, RegionPeer } from '../calls/request-calls.ts';
import { openBuckets } from './open-buckets.ts';
import { type IamParts, openIam } from './open-iam.ts';
import { openProtection } from './open-protection.ts';
import type { RegionContext } from './region-context.ts';
import { offerVolumeCopies } from './volume-copies.ts';

export interface RegionParts extends Omit<RegionContext, 'regions'>, IamParts {
  readonly baseAddress: BaseAddress;
  readonly gateway: Gateway;
  readonly ownRequests: RegionPeer;
}

export interface OpenedRegions {
  readonly calls: Handlers<'region-' | 'to-regions'>;
  /** Undefined until the region has joined another region. */
  buckets(): AsyncBuckets | undefined;
  status(): {
    readonly regions: readonly JoinedRegionStatus[];
    readonly problems: readonly string[];
  };
  refresh(): Promise<void>;
  readonly link: Regions;
  readonly key: LinkKey;
  readonly requestLogs: RegionLogs;
  /** Fails the calls in flight, so that the roles close without waiting for them. */
  disconnect(): Promise<void>;
}

export async function openRegions(
  parts: RegionParts,
  opened: AsyncDisposableStack,
): Promise<OpenedRegions> {
  const { cluster, masterKeys, context, control, folder, baseAddress, endpoints } = parts;
  const { clock, random, log, observers, metrics } = context;
  const address = advertisedAddress(parts);
  let buckets: AsyncBuckets | undefined;
  let store: RegionStore | undefined;
  const identityHome = () => store?.directory.home.name;
  const identity = controlService<IdentityControl>(control, 'identity');
  const link = await openLinkEndpoint({
    release: ownRelease,
    tables: cluster.tables,
    secret: masterKeys,
    clock,
    random,
    log,
    observers,
    transport: behindGate(tlsTransport(context), outgoingGateOf(folder)),
    member: `${address} ${hostname()} ${folder.root}`,
    listenAddress: addressOf(baseAddress, 'regions'),
    advertisedAddress: address,
    endpoints,
    identity,
    controlPlane: controlService<PeerCalls>(control, 'peer'),
    roles: [
      async (regions) => {
        buckets = await openBuckets({ ...parts, regions }, opened);
      },
      async (regions) => openIam({ ...parts, regions }, identityHome, opened),
    ],
  });
  store = link.store;
  link.regions.offer('requests', () => parts.ownRequests);
  offerVolumeCopies(link.regions, parts.gateway.volumes);
  const report = { ...link, clock };
  meterRegions(report, metrics);
  const linkCalls: LinkCalls = link.controlPlaneCalls;
  const { board, calls, withSummary } = openProtection(parts, link, () => buckets);
  return {
    calls: {
      ...calls,
      ...withIdentity(calls, { ...report, identity }),
      'to-regions': (call) => invoke(linkCalls, call),
    },
    buckets: () => buckets,
    status: () => {
      const regions = regionStatuses(report);
      const problems = [...regionProblems(regions), ...board.problems(), ...link.key.problems()];
      return { regions: withSummary(regions), problems };
    },
    refresh: () => board.refresh(),
    link: link.regions,
    key: link.key,
    requestLogs: {
      names: () => link.regions.list().map(({ name }) => name),
      isReachable: (region) => link.regions.isReachable(region),
      of: (region) => link.regions.of<RegionPeer>(region, 'requests', { urgent: true }),
    },
    disconnect: link.disconnect,
  };
}

function advertisedAddress({ baseAddress, context }: RegionParts): string {
  const address = addressOf(baseAddress, 'regions');
  if (!isWildcard(baseAddress.host)) return renderAddress(address);
  const external = Object.values(networkInterfaces())
    .flat()
    .find((one) => one?.family === 'IPv4' && !one.internal);
  const host = context.settings.api.publicHost || (external?.address ?? '127.0.0.1');
  return renderAddress({ ...address, host });
}
