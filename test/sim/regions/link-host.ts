/** Opens the real link for a member of the bucket simulation. The link's rows are in memory. */

import type { Logger, Random, WorkObservers } from '#common';
import { ownRelease } from '#membership/version';
import type { Rows } from '#quorum';
import { type LinkEndpoint, openLinkEndpoint } from '#replicator/regions/link-endpoint';
import type { Regions } from '#replicator/regions/region-interfaces';
import type { HostClock } from '../simulation/host-clock.ts';
import type { RegionNetwork } from './link/network.ts';

export interface LinkHostParts {
  readonly region: string;
  readonly index: number;
  readonly tables: Rows;
  readonly secret: Buffer;
  readonly clock: HostClock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly network: RegionNetwork;
  readonly roles: readonly ((regions: Regions) => Promise<void>)[];
}

const port = 8096;
const none = async () => [];
const done = async () => {};

export const withoutControlPlane = {
  endpoints: { api: '', dashboard: '' },
  identity: {
    beginJoin: async () => Buffer.alloc(0),
    completeJoin: done,
    endJoin: done,
    isFollowing: async () => true,
    admit: none,
    handOver: done,
  },
  controlPlane: {
    answer: done,
    identityLag: none,
    volumeLag: none,
    compareIdentity: none,
    compareVolumes: none,
  },
};

export function openLinkHost(parts: LinkHostParts): Promise<LinkEndpoint> {
  const { region, index, clock, network } = parts;
  const host = `${region}-${index}`;
  const address = `${host}:${port}`;
  return openLinkEndpoint({
    release: ownRelease,
    ...parts,
    transport: network.transportOf({ region, address, clock }),
    member: address,
    listenAddress: { host, port },
    advertisedAddress: address,
    ...withoutControlPlane,
  });
}
