/** How a server is reached: its addresses, and the ports that are open to the outside. */
import { useSignal } from '@preact/signals';
import type { Server } from '../../api/compute.ts';
import {
  addFloatingIp,
  closePort,
  floatingIps,
  groups,
  networks,
  openPort,
  type Port,
  portsOf,
  type Rule,
  releaseFloatingIp,
  type SecurityGroup,
} from '../../api/network.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { Price } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';

export function Addresses({ server }: { readonly server: Server }) {
  const own = useOwn(() => new Collection<Port>(() => portsOf(server.id)), server.id);
  const ports = useCollection(own) ?? [];
  const outer = useCollection(networks)?.filter((one) => one['router:external']) ?? [];
  const floating = useCollection(floatingIps) ?? [];
  const all = useCollection(groups) ?? [];
  // A server on the outer network itself is reached there.
  const inside = ports.find((port) => outer.every(({ id }) => id !== port.network_id));
  const mine = floating.filter(({ port_id }) => ports.some(({ id }) => id === port_id));
  const used = new Set(ports.flatMap((port) => port.security_groups));
  return (
    <section>
      <h2>{p.server.addresses}</h2>
      <LoadProblem of={own} />
      <ul class="rows">
        {mine.map(({ id, floating_ip_address: address }) => (
          <li key={id}>
            <span class="number">{address}</span>
            <Button label={p.server.removeAddress(address)} do={() => releaseFloatingIp(id)}>
              ✕
            </Button>
          </li>
        ))}
        {ports.flatMap(({ fixed_ips }) =>
          fixed_ips.map(({ ip_address }) => (
            <li key={ip_address}>
              <span class="number">{ip_address}</span>
            </li>
          )),
        )}
      </ul>
      {inside !== undefined && mine.length === 0 && outer[0] !== undefined && (
        <>
          <Button do={() => addFloatingIp(inside.id, outer[0]?.id ?? '')}>
            {p.server.addAddress}
          </Button>
          <Price of={[{ kind: 'floating-ip', facts: { network: outer[0].id } }]} />
        </>
      )}
      {used.size > 0 && <h2>{p.server.ports}</h2>}
      {all
        .filter(({ id }) => used.has(id))
        .map((group) => (
          <OpenPorts key={group.id} group={group} />
        ))}
    </section>
  );
}

function OpenPorts({ group }: { readonly group: SecurityGroup }) {
  const port = useSignal('');
  const open = opened(group.security_group_rules);
  const add = async () => {
    await openPort(group.id, 'tcp', Number(port.value));
    port.value = '';
  };
  return (
    <>
      {open.size === 0 && <p class="empty">{p.server.noPorts}</p>}
      <ul class="rows">
        {[...open].map(([text, rules]) => (
          <li key={text}>
            <span class="number">{text}</span>
            <Button label={p.server.closePort(text)} do={() => closePort(rules)}>
              ✕
            </Button>
          </li>
        ))}
      </ul>
      <InlineForm button={p.server.open} do={add} disabled={!/^\d{1,5}$/.test(port.value)}>
        <Field
          label={p.server.port}
          type="number"
          value={port.value}
          set={(value) => (port.value = value)}
          min={1}
          max={65_535}
        />
      </InlineForm>
      <Commands
        lines={[
          [
            ...['openstack', 'security', 'group', 'rule', 'create', '--protocol', 'tcp'],
            ...['--dst-port', port.value || '22', ...operands(group.name)],
          ],
        ]}
        send={() => openPort(group.id, 'tcp', Number(port.value || '22'))}
      />
      <small>{p.server.portsFor(group.name)}</small>
    </>
  );
}

/** What is let in from outside the group, in words, each with the rules that say so (one for each kind of address). */
function opened(rules: readonly Rule[]): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const rule of rules) {
    if (rule.direction !== 'ingress' || rule.remote_group_id !== null) continue;
    const text = textOf(rule);
    found.set(text, [...(found.get(text) ?? []), rule.id]);
  }
  return found;
}

function textOf({ protocol, port_range_min: min, port_range_max: max, ...rule }: Rule): string {
  const range = min === null ? '' : min === max ? ` ${min}` : ` ${min}–${max}`;
  const source = rule.remote_ip_prefix;
  const isAnywhere = source === null || /\/0$/.test(source);
  return `${protocol ?? p.server.all}${range}${isAnywhere ? '' : ` ${p.server.from(source)}`}`;
}
