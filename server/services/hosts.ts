/** The port that storage nodes and compute hosts connect to, and the `pileus host` commands. */
import { nbdCertificates } from '#membership/certificates';
import { hostCalls } from '../hosts/host-calls.ts';
import { HostsListener } from '../hosts/listener.ts';
import { addressOf } from '../ports.ts';
import { usableSpace } from '../status.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'hosts'> = async (parts) => {
  const { data, folder, services, context } = parts;
  const { settings, random, clusterId } = context;
  const shared = {
    gateway: data.gateway,
    networks: () => services.get('network').networks,
    members: () => services.get('host-registry').members,
  };
  const address = addressOf(parts.place, 'hosts');
  const door = new HostsListener({
    ...{ ...shared, context, nodes: data.nodes, work: data.peerWork },
    compute: () => services.get('compute'),
    certificates: await nbdCertificates(folder, random, clusterId),
    space: async () => usableSpace(await data.status()),
  });
  const { tunnelRange, tunnelCard } = settings.network;
  return {
    provides: undefined,
    calls: hostCalls({
      ...{ ...shared, folder, random, door, clusterId, address, tunnelRange, tunnelCard },
      played: settings.compute.hosts,
    }),
    listen: {
      beforeApi: async (opened) => {
        const listener = await door.listen(address);
        opened.add(() => listener.close());
      },
    },
  };
};
