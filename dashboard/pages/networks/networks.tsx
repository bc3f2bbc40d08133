/** The networks that the project can use, and the page of one network. */

import { call } from '../../api/http.ts';
import {
  listNetworking,
  type Network,
  networkApi,
  networks,
  type Port,
} from '../../api/network.ts';
import { currentSession } from '../../api/session.ts';
import {
  createNetwork,
  deleteNetwork,
  freeRange,
  routerInterfaces,
  routers,
  type Subnet,
  subnets,
} from '../../api/topology.ts';
import { operands, option } from '../../command-arguments.ts';
import { ActionButtons, type ActionList } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Checkbox, Field, splitList, useFields } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import {
  Card,
  DetailList,
  isMissing,
  Page,
  PendingPage,
  Section,
} from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { EnabledState } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { pageQuery, useLoaded, usePaged } from '../../live/use-loaded.ts';
import { go } from '../../routes.ts';
import { ServerLink } from '../servers/server-state.tsx';
import { Diagram } from './diagram.tsx';

const typeText = (network: Network): string =>
  network['router:external']
    ? p.servers.outer
    : network.shared
      ? p.networks.shared
      : p.buckets.openness.off;

const networkActions = (network: Network): ActionList => [
  network.project_id === currentSession.value?.project?.id &&
    !network['router:external'] &&
    confirmedDelete(displayName(network), p.networks.deleteWhy, () =>
      deleteNetwork(network).then(() => go('/networks')),
    ),
];

export function Networks() {
  const all = useCollection(networks);
  const allSubnets = useCollection(subnets) ?? [];
  const allRouters = useCollection(routers) ?? [];
  const interfaces = useCollection(routerInterfaces) ?? [];
  const gatewaysOf = (network: Network) =>
    allRouters
      .filter(({ id }) =>
        interfaces.some((port) => port.device_id === id && port.network_id === network.id),
      )
      .flatMap(
        (router) =>
          all?.find(({ id }) => id === router.external_gateway_info?.network_id)?.name ?? [],
      )
      .join(', ');
  return (
    <Page title={w.nav.networks} create={{ label: w.forms.network, form: <NewNetwork /> }}>
      {[subnets, routers, routerInterfaces].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <Table<Network>
        rows={all}
        source={networks}
        hasFilter
        empty={['network', p.servers.noNetworks]}
        actions={networkActions}
        columns={[
          nameColumn('network', ({ id }) => `/networks/${id}`),
          textColumn(w.type, typeText),
          textColumn(p.networks.addresses, ({ id }) =>
            allSubnets
              .filter(({ network_id }) => network_id === id)
              .map(({ cidr }) => cidr)
              .join(', '),
          ),
          textColumn(p.networks.out, gatewaysOf),
        ]}
      />
      <Diagram />
    </Page>
  );
}

export function NetworkPage({ id }: { readonly id: string }) {
  const [network, source] = useLoaded(
    id,
    async () =>
      (
        await call<{ network: Network }>(`${networkApi}/networks/${encodeURIComponent(id)}`, {
          mayBeRefused: true,
        })
      ).network,
  );
  const ports = usePaged<Port>(id, (page) =>
    listNetworking('ports', { ...Object.fromEntries(pageQuery(page)), network_id: id }),
  );
  const ownSubnets = useCollection(subnets)?.filter(({ network_id }) => network_id === id);
  const parent = [w.nav.networks, '/networks'] as const;
  if (network === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  return (
    <Page
      title={displayName(network)}
      parents={[parent]}
      actions={<ActionButtons of={networkActions(network)} />}
    >
      <Card title={w.details}>
        <DetailList
          of={{
            ID: <Copyable text={id} />,
            [w.type]: typeText(network),
            [w.project]:
              currentSession.value?.projects.find((project) => project.id === network.project_id)
                ?.name ?? network.project_id,
            MTU: network.mtu,
          }}
        />
      </Card>
      <Section title={p.networks.addresses}>
        <Table<Subnet>
          rows={ownSubnets}
          source={subnets}
          empty={['network', w.none]}
          columns={[
            nameColumn('network'),
            textColumn('CIDR', (row) => row.cidr),
            textColumn(p.networks.gateway, (row) => row.gateway_ip ?? ''),
            textColumn(p.networks.dns, (row) => row.dns_nameservers.join(', ')),
            { title: 'DHCP', cell: (row) => <EnabledState isEnabled={row.enable_dhcp} /> },
          ]}
        />
      </Section>
      <Section title={p.networks.ports}>
        <Table<Port>
          {...ports}
          empty={['connect', w.none]}
          columns={[
            textColumn(
              p.servers.address,
              (row) =>
                row.fixed_ips.map(({ ip_address }) => ip_address).join(', ') || displayName(row),
            ),
            textColumn('MAC', (row) => row.mac_address),
            {
              title: p.volumes.attachedTo,
              cell: (row) =>
                row.device_owner.startsWith('compute:') ? (
                  <ServerLink id={row.device_id} />
                ) : (
                  row.device_owner
                ),
            },
          ]}
        />
      </Section>
    </Page>
  );
}

function NewNetwork() {
  const all = useCollection(networks);
  const used = useCollection(subnets);
  const [{ name, cidr, dns, hasRouter }, bind] = useFields({
    name: '',
    cidr: freeRange(used ?? []),
    dns: '',
    hasRouter: true,
  });
  const external = all?.find((one) => one['router:external']);
  const gateway = hasRouter ? external : undefined;
  const shown = name || 'NAME';
  const submit = () =>
    createNetwork({ name, cidr: cidr.trim(), dns: splitList(dns), outer: gateway?.id });
  return (
    <FormDialog
      title={w.forms.network}
      submit={submit}
      disabled={!all || !used}
      errors={{ dns: ['dns_nameservers'], cidr: ['cidr'] }}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field label="CIDR" hint={p.hints.cidr} {...bind('cidr')} required />
      <Field label={p.networks.dns} hint={p.networks.dnsHint} {...bind('dns')} />
      {external && <Checkbox label={p.networks.leadsOut} {...bind('hasRouter')} />}
      <Commands
        lines={[
          ['openstack', 'network', 'create', ...operands(shown)],
          [
            'openstack',
            'subnet',
            'create',
            ...option('--network', shown),
            ...option('--subnet-range', cidr),
            ...(cidr.includes(':') ? ['--ip-version', '6'] : []),
            ...splitList(dns).flatMap((server) => option('--dns-nameserver', server)),
            ...operands(shown),
          ],
          ...(gateway
            ? [
                [
                  'openstack',
                  'router',
                  'create',
                  ...option('--external-gateway', gateway.name),
                  ...operands(`${shown}-out`),
                ],
                ['openstack', 'router', 'add', 'subnet', ...operands(`${shown}-out`, shown)],
              ]
            : []),
        ]}
        send={submit}
      />
    </FormDialog>
  );
}
