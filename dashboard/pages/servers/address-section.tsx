/** The IP addresses and security groups of a server. */

import type { Server } from '../../api/compute.ts';
import {
  allocateFloatingIp,
  associateFloatingIp,
  floatingIps,
  listNetworking,
  networks,
  type Port,
  type SecurityGroup,
  securityGroups,
  setPortGroups,
} from '../../api/network.ts';
import { openServerPort } from '../../api/server-access.ts';
import { RowActions } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { Copyable } from '../../components/copy.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Checkbox, Field, useFields, useSwitches } from '../../components/fields.tsx';
import { Form, FormDialog } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { Price } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { askToDeleteRules } from '../networks/affected-servers.tsx';
import { floatingIpActions } from '../networks/floating-ips.tsx';
import { NewGroupRule, ruleSummary } from '../networks/security-groups.tsx';

export function Addresses({ server }: { readonly server: Server }) {
  const [ports = [], source] = useLoaded(server.id, () =>
    listNetworking<Port>('ports', { device_id: server.id }),
  );
  const all = useCollection(networks) ?? [];
  const floating = useCollection(floatingIps);
  const groups = useCollection(securityGroups) ?? [];
  const external = all.filter((network) => network['router:external']);
  const pool = external[0]?.id;
  // A port on an external network needs no floating IP.
  const inside = ports.find((port) => external.every(({ id }) => id !== port.network_id));
  const associated = floating?.filter(({ port_id }) => ports.some(({ id }) => id === port_id));
  const unused = floating?.find((ip) => ip.port_id === null && ip.floating_network_id === pool);
  const used = [...new Set(ports.flatMap((port) => port.security_groups))];
  return (
    <>
      <Card title={p.server.addresses}>
        <LoadProblem of={source} />
        {source.items.value !== undefined && ports.length === 0 && <p class="muted">{w.none}</p>}
        <ul class="rows">
          {associated?.map((ip) => (
            <li key={ip.id}>
              <Copyable text={ip.floating_ip_address} />
              <RowActions name={ip.floating_ip_address} of={floatingIpActions(ip)} />
            </li>
          ))}
          {ports.flatMap(({ fixed_ips, network_id }) =>
            fixed_ips.map(({ ip_address }) => (
              <li key={ip_address}>
                <Copyable text={ip_address} />
                <ResourceName
                  of={all.find(({ id }) => id === network_id)?.name || network_id}
                  icon="network"
                  href={`/networks/${network_id}`}
                />
              </li>
            )),
          )}
        </ul>
        {inside && pool && associated?.length === 0 && (
          <div class="actions">
            <Button
              icon="public"
              do={() =>
                unused
                  ? associateFloatingIp(unused.id, inside.id)
                  : allocateFloatingIp(pool, inside.id)
              }
            >
              {p.server.addAddress}
            </Button>
            {unused ? (
              <span class="mono">{unused.floating_ip_address}</span>
            ) : (
              <Price of={[{ kind: 'floating-ip', facts: { network: pool } }]} />
            )}
          </div>
        )}
      </Card>
      {ports.length > 0 && (
        <Card
          title={w.nav.securityGroups}
          actions={
            <Button
              icon="edit"
              do={() => showDialog(<EditGroups server={server} groups={groups} used={used} />)}
            >
              {w.edit}
            </Button>
          }
        >
          <OpenPort server={server} />
          {groups
            .filter(({ id }) => used.includes(id))
            .map((group) => (
              <OpenPorts key={group.id} group={group} />
            ))}
        </Card>
      )}
    </>
  );
}

function EditGroups({
  server,
  groups,
  used,
}: {
  readonly server: Server;
  readonly groups: readonly SecurityGroup[];
  readonly used: readonly string[];
}) {
  const [bind, change] = useSwitches(
    groups.map(({ id }) => id),
    used,
  );
  const submit = async () => {
    for (const port of await listNetworking<Port>('ports', { device_id: server.id }))
      await setPortGroups(port.id, change(port.security_groups));
  };
  return (
    <FormDialog
      title={`${w.nav.securityGroups}: ${server.name}`}
      button={w.save}
      kind="middle"
      submit={submit}
    >
      <div>
        {groups.map(({ id, name }) => (
          <Checkbox key={id} label={name} {...bind(id)} />
        ))}
      </div>
    </FormDialog>
  );
}

function OpenPort({ server }: { readonly server: Server }) {
  const [{ port }, bind, reset] = useFields({ port: '' });
  return (
    <>
      <Form
        isInline
        button={p.server.open}
        submit={() => openServerPort(server, Number(port)).then(reset)}
      >
        <Field
          label={p.server.port}
          hint={p.hints.port}
          type="number"
          min={1}
          max={65_535}
          {...bind('port')}
          required
        />
      </Form>
      <small>{p.server.portAlone}</small>
    </>
  );
}

function OpenPorts({ group }: { readonly group: SecurityGroup }) {
  // The IPv4 and IPv6 rules for one port share a row.
  const open = Map.groupBy(
    group.security_group_rules.filter(
      (rule) => rule.direction === 'ingress' && rule.remote_group_id === null,
    ),
    ruleSummary,
  );
  return (
    <>
      <div>
        <ResourceName of={group.name} icon="shield" href={`/security-groups/${group.id}`} />
        {open.size === 0 && <p class="muted">{p.server.noPorts}</p>}
        <ul class="rows">
          {[...open].map(([text, rules]) => (
            <li key={text}>
              <span class="mono">{text}</span>
              <Button
                kind="quiet"
                icon="delete"
                label={p.server.closePort(text)}
                do={() => askToDeleteRules(p.server.closePort(text), group, rules)}
              />
            </li>
          ))}
        </ul>
      </div>
      <div class="actions">
        <Button icon="add" do={() => showDialog(<NewGroupRule group={group} />)}>
          {p.buckets.addRule}
        </Button>
      </div>
      <small>{p.server.portsFor(group.name)}</small>
    </>
  );
}
