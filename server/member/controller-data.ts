/** The data plane's interface for a member's control plane, extended to all members. */

import type { CallRouter } from '#membership/members/controller/call-router';
import type { MemberCore } from '#membership/members/member-core';
import { TrafficCounts } from '#proxy/traffic';
import type { ControlCalls, DataPlane } from '../interfaces/plane-interfaces.ts';
import type { MemberAccess } from './member-access.ts';

type ShareCalls = Pick<DataPlane['shares'], 'serve'>;
type DataCalls = Pick<DataPlane, 'takeTraffic'> & Pick<DataPlane['hosts'], 'dismiss'>;

export function controllerData(
  data: DataPlane,
  {
    core,
    router,
    access,
  }: { core: MemberCore; router: CallRouter<ControlCalls>; access: MemberAccess },
): () => DataPlane {
  const { mesh, identity } = core;
  mesh.offer<DataCalls>('data', { takeTraffic: data.takeTraffic, dismiss: data.hosts.dismiss });
  mesh.offer<ShareCalls>('shares', data.shares);
  return () => ({
    ...data,
    endpoints: access.endpoints(),
    calls: router.forControlPlane(),
    replicateIdentity: () => identity.replica.publish(),
    takeTraffic: async () => {
      const counts = new TrafficCounts();
      const others = await mesh.gather('data', (peer: DataCalls) => peer.takeTraffic());
      for (const taken of [await data.takeTraffic(), ...others.values()]) counts.add(taken);
      return counts.take();
    },
    shares: {
      serve: async (plan) => {
        const serve = (server: ShareCalls) => server.serve(plan);
        const [own, others] = await Promise.all([serve(data.shares), mesh.gather('shares', serve)]);
        return [own, ...others.values()].flat();
      },
    },
    hosts: {
      ...data.hosts,
      dismiss: async (name) => {
        await data.hosts.dismiss(name);
        await mesh.gather('data', (peer: DataCalls) => peer.dismiss(name));
      },
    },
  });
}
