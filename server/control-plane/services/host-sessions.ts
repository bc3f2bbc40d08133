import type { ComputeHost } from '#compute-hooks';
import { watchHosts } from '#hosts/host-status';
import { HostSessions } from '#hosts/sessions';
import { addressOf } from '#membership/ports';
import { hostCalls } from '../calls/host-calls.ts';
import { usableSpace } from '../usable-space.ts';
import type { OpenService } from './service.ts';

const spaceMs = 5_000;

export const open: OpenService<'host-sessions'> = async (parts) => {
  const { data, folder, services, context, opened } = parts;
  const { settings, random, clusterId } = context;
  const networks = () => services.get('network').networks;
  const registry = services.find('host-registry');
  const members = registry?.memberHosts;
  // Cached, because all hosts register at once after a failover and status queries every machine.
  let measured: { atMs: number; space: ReturnType<ComputeHost['space']> } | undefined;
  const space: ComputeHost['space'] = () => {
    const atMs = context.clock.monotonicMs();
    if (measured === undefined || atMs - measured.atMs > spaceMs)
      measured = { atMs, space: data.status().then(usableSpace) };
    return measured.space;
  };
  const sessions = new HostSessions({
    members,
    context,
    networks,
    compute: () => services.get('compute'),
    space,
  });
  opened.defer(() => sessions.close());
  const { tunnelRange, tunnelNic } = settings.network;
  const compute = services.find('compute');
  return {
    provides: sessions,
    calls: {
      'maintain-host': async ({ name, action }) => {
        const own = (await members?.list())?.find(({ member }) => member?.name === name);
        return services.get('compute').emptying.maintain(own?.name ?? name, action);
      },
      ...hostCalls({
        folder,
        random,
        clock: context.clock,
        networks,
        clusterId,
        tunnelRange,
        tunnelNic,
        gateway: data.gateway,
        address: addressOf(parts.baseAddress, 'hosts'),
        members: () => services.get('host-registry').members,
        localHostCount: settings.compute.hosts,
        callHost: (...call) => sessions.call(...call),
        sinceUs: (name) => sessions.sinceUs(name),
        dismiss: async (name) => {
          sessions.dismiss(name);
          await data.hosts.dismiss(name);
        },
      }),
    },
    ...(registry &&
      compute && {
        status: watchHosts({
          ...registry,
          compute,
          sessions,
          log: context.log,
          observers: context.observers,
          clock: context.clock,
        }),
      }),
    listen: {
      beforeApi: async () => {
        if (compute !== undefined) await sessions.awaitMembers();
      },
    },
  };
};
