/** The questions before a change of the network cuts servers off. */

import { deletedServers, servers } from '../../api/compute.ts';
import { unless } from '../../api/http.ts';
import {
  deleteGroupRule,
  listNetworking,
  type Port,
  type Rule,
  type SecurityGroup,
} from '../../api/network.ts';
import { Affected } from '../../components/affected.tsx';
import { confirmAction } from '../../components/form.tsx';
import { inlineName, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

/** The servers that have one of the matching ports. */
export async function serversAt(matches: (port: Port) => boolean) {
  const [ports, ...all] = await Promise.all([
    listNetworking<Port>('ports'),
    servers.get(),
    deletedServers.get(),
  ]);
  const ids = new Set(ports.filter(matches).map(({ device_id }) => device_id));
  const names = all.flat().flatMap(({ id, name }) => (ids.has(id) ? name : []));
  return <Affected label={w.nav.servers} names={names} />;
}

export async function askToDeleteRules(
  title: string,
  group: SecurityGroup,
  rules: readonly Rule[],
): Promise<void> {
  const warning = (
    <>
      <p>{p.server.portsFor(inlineName(group.name))}</p>
      {await serversAt((port) => port.security_groups.includes(group.id))}
    </>
  );
  confirmAction(title, warning, () =>
    Promise.all(rules.map(({ id }) => unless(404, deleteGroupRule(id)))),
  );
}
