/** The networks that a new server can use, with the best default first. */

import { networks } from '../../api/network.ts';
import { automaticName, routedNetworks } from '../../api/server-access.ts';
import { sessionIdOf } from '../../api/session.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';

export interface NetworkChoice extends Named {
  readonly detail: string | undefined;
  /** The external network from which a server on this network can get a floating IP. */
  readonly pool: string | undefined;
}

/** The automatic network is offered, under its name as the ID, until a network is routed. */
export function useNetworkChoices(): readonly NetworkChoice[] | undefined {
  const all = useCollection(networks);
  const routed = useCollection(routedNetworks);
  if (all === undefined || routed === undefined) return undefined;
  const choices = all
    .filter((one) => one.subnets.length > 0)
    .filter((one) => one.shared || one.project_id === sessionIdOf('project'))
    .map(({ id, name, shared, port_security_enabled, 'router:external': isExternal }) => {
      const pool = routed.find((one) => one.id === id)?.pool;
      return {
        id,
        name: name === automaticName ? p.servers.automatic : name,
        detail: isExternal ? p.servers.outer : undefined,
        // Without port security, a floating IP would open every port.
        pool: port_security_enabled ? pool : undefined,
        // Any project can share a network with this project, unasked, so the automatic network
        // comes first.
        rank: pool ? 0 : shared && !isExternal ? 2 : 3,
      };
    });
  const pool = all.find((one) => one['router:external'] && one.is_default)?.id;
  if (pool && routed.length === 0 && all.every(({ name }) => name !== automaticName)) {
    const { automatic: name, automaticDetail: detail } = p.servers;
    choices.push({ id: automaticName, name, detail, pool, rank: 1 });
  }
  return choices.sort((a, b) => a.rank - b.rank);
}
