/** The project's floating IPs. */

import { servers } from '../../api/compute.ts';
import { serverPorts } from '../../api/connections.ts';
import {
  allocateFloatingIp,
  associateFloatingIp,
  type FloatingIp,
  floatingIps,
  networks,
  releaseFloatingIp,
} from '../../api/network.ts';
import type { ActionList } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Select, useFields } from '../../components/fields.tsx';
import { confirmAction, FormDialog } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { Price } from '../../components/price.tsx';
import { State } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { ServerLink } from '../servers/server-state.tsx';
import { serversAt } from './affected-servers.tsx';

export function FloatingIps() {
  const rows = useCollection(floatingIps)?.map((ip) => ({ ...ip, name: ip.floating_ip_address }));
  const ports = useCollection(serverPorts);
  const pools = useCollection(networks);
  return (
    <Page title={w.nav.floatingIps} create={{ label: p.networks.allocate, form: <Allocate /> }}>
      <Table<FloatingIp>
        rows={rows}
        source={floatingIps}
        hasFilter
        empty={['public', p.networks.noFloatingIps]}
        actions={floatingIpActions}
        columns={[
          { ...nameColumn('public'), title: p.servers.address },
          {
            title: w.status,
            cell: (row) =>
              row.port_id ? (
                <State word={p.networks.associated} kind="good" />
              ) : (
                <State word={p.networks.unassociated} kind="off" />
              ),
          },
          {
            title: p.alarms.server,
            cell: (row) => (
              <ServerLink id={ports?.find(({ id }) => id === row.port_id)?.device_id} />
            ),
          },
          textColumn(p.networks.fixedIp, (row) => row.fixed_ip_address ?? ''),
          textColumn(
            p.servers.network,
            (row) => pools?.find(({ id }) => id === row.floating_network_id)?.name ?? '',
          ),
        ]}
      />
    </Page>
  );
}

async function ask(ip: FloatingIp, title: string, why: string, work: () => Promise<unknown>) {
  const warning = (
    <>
      <p>{why}</p>
      {ip.port_id && (await serversAt(({ id }) => id === ip.port_id))}
    </>
  );
  confirmAction(title, warning, work);
}

export const floatingIpActions = (ip: FloatingIp): ActionList => [
  ip.port_id
    ? {
        label: p.networks.disassociate,
        icon: 'unlink',
        isInline: true,
        run: () =>
          ask(
            ip,
            `${p.networks.disassociate} ${ip.floating_ip_address}`,
            p.networks.disassociateWhy,
            () => associateFloatingIp(ip.id, null),
          ),
      }
    : {
        label: p.networks.associate,
        icon: 'link',
        isInline: true,
        run: () => showDialog(<Associate ip={ip} />),
      },
  {
    label: p.networks.release,
    icon: 'delete',
    isInline: true,
    run: () =>
      ask(ip, p.server.removeAddress(ip.floating_ip_address), p.networks.releaseWhy, () =>
        releaseFloatingIp(ip.id),
      ),
  },
];

function Allocate() {
  const pools = useCollection(networks)?.filter((one) => one['router:external']) ?? [];
  const [{ network }, bind] = useFields({ network: pools[0]?.id ?? '' });
  const submit = () => allocateFloatingIp(network);
  return (
    <FormDialog title={p.networks.allocate} submit={submit} disabled={network === ''}>
      <Select
        label={p.servers.network}
        hint={p.hints.publicNetwork}
        options={pools}
        {...bind('network')}
      />
      <Price of={[{ kind: 'floating-ip', facts: { network } }]} />
      <Commands lines={[['openstack', 'floating', 'ip', 'create', network]]} send={submit} />
    </FormDialog>
  );
}

function Associate({ ip }: { readonly ip: FloatingIp }) {
  const names = new Map(
    [...(useCollection(servers) ?? []), ...(useCollection(networks) ?? [])].map(({ id, name }) => [
      id,
      name,
    ]),
  );
  const taken = new Set(useCollection(floatingIps)?.map(({ port_id }) => port_id));
  const options = (useCollection(serverPorts) ?? [])
    .filter(({ id }) => !taken.has(id))
    .filter(
      ({ device_id, network_id }) => names.has(device_id) && network_id !== ip.floating_network_id,
    )
    .map(({ id, device_id, network_id }) => ({
      id,
      name: names.get(device_id) ?? '',
      detail: names.get(network_id),
    }));
  const [{ port }, bind] = useFields({ port: options[0]?.id ?? '' });
  return (
    <FormDialog
      title={p.server.addAddress}
      kind="middle"
      errors={{ port: ['*'] }}
      disabled={port === ''}
      submit={() => associateFloatingIp(ip.id, port)}
    >
      <Select
        label={p.alarms.server}
        hint={p.hints.addressOf}
        options={options}
        {...bind('port')}
      />
    </FormDialog>
  );
}
