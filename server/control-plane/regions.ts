/** The control plane's side of the region link, which it reaches through the data plane. */

import { onceSuccessful } from '#common/work/once-successful';
import type { Handlers } from '#core/control/calls/call-table';
import type { Identity, IdentityReplication } from '#core/identity';
import type { VolumeMirrors } from '#core/volume';
import { invoke, remoteCalls } from '#replicator/regions/link/remote-calls';
import type { DataPlane } from '../interfaces/plane-interfaces.ts';
import type { LinkCalls, PeerCalls, ProjectCalls } from '../interfaces/region-calls.ts';
import { dispatch } from '../operator/dispatch.ts';
import type { CredentialPeer } from './calls/credential-calls.ts';

export interface RegionCallsParts {
  readonly identity: Identity;
  readonly data: Pick<DataPlane, 'calls'>;
  /** This is the first start after `pileus backup restore`. */
  readonly isRestored: boolean;
  readonly credentials: CredentialPeer;
  mirrors(): Promise<VolumeMirrors>;
}

interface ServiceLink<Calls> extends Omit<LinkCalls, 'callPeer'> {
  peer(region: string, isUrgent: boolean): Calls;
}

/** The region link, restricted to one service. */
export function serviceLink<Calls extends object>(
  data: RegionCallsParts['data'],
  service: 'identity' | 'mirrors' | 'credentials',
): ServiceLink<Calls> {
  const { view, witness, moveHome, callPeer } = remoteCalls<LinkCalls>('link', (call) =>
    dispatch(data.calls, 'to-regions', call),
  );
  return {
    view,
    witness,
    moveHome,
    peer: (region, isUrgent) => remoteCalls(service, (call) => callPeer(region, call, isUrgent)),
  };
}

export async function openRegionCalls(
  { identity, data, isRestored, credentials, mirrors }: RegionCallsParts,
  opened: AsyncDisposableStack,
): Promise<Handlers<'to-control-plane'>> {
  const replication = onceSuccessful(async (): Promise<IdentityReplication> => {
    const started = await identity.replicate(serviceLink(data, 'identity'), isRestored);
    opened.defer(() => started.close());
    return started;
  });
  if (identity.isJoined()) await replication();
  const peer: PeerCalls = {
    answer: async (from, call) => {
      if (call.service === 'credentials') return await invoke(credentials, call);
      const service = call.service === 'mirrors' ? await mirrors() : await replication();
      return await invoke(service.peer(from), call);
    },
    identityLag: async () =>
      (await (await replication()).lag()).map((lag) => ({
        ...lag,
        kind: 'identity',
        name: 'keystone',
      })),
    volumeLag: async () =>
      (await (await mirrors()).lag()).map((lag) => ({ ...lag, kind: 'volume' })),
    compareIdentity: async ({ region }) => [
      { name: 'keystone', ...(await (await replication()).compare(region)) },
    ],
    compareVolumes: async (request) => (await mirrors()).compare(request),
    underReplicatedVolumes: async (after, limit) =>
      (await mirrors()).listUnderReplicated(after, limit),
    protectVolumes: async (replacements) => (await mirrors()).protect(replacements),
  };
  const projects: ProjectCalls = { listIds: () => identity.projectIds() };
  const services: Readonly<Record<string, object>> = { peer, projects };
  return {
    'to-control-plane': async (call) =>
      invoke(services[call.service] ?? (await replication()).control, call),
  };
}
