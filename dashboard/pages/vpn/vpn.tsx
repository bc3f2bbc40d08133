/** The project's VPNs: sites, remote users and IPsec gateways. */

import {
  deleteSite,
  deleteVpn,
  type RemoteUser,
  remoteUsers,
  type Site,
  sites,
  type VpnResource,
  type VpnService,
  vpnServices,
} from '../../api/functions/vpn.ts';
import { routers } from '../../api/topology.ts';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { confirmedDelete } from '../../components/form.tsx';
import { Page, Section } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { StateWithReason } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { usePolled } from '../../live/use-polled.ts';
import { NewSite, NewUser } from './forms.tsx';
import { healthOf } from './health.ts';

const statusColumn = {
  title: w.status,
  cell: (row: VpnResource) => <StateWithReason {...healthOf(row)} reason={row.status_reason} />,
};

export function Vpn() {
  const services = usePolled(vpnServices);
  const allRouters = useCollection(routers);
  const routerOf = (row: { readonly router_id: string }) =>
    allRouters?.find(({ id }) => id === row.router_id)?.name || row.router_id;
  return (
    <Page
      title="VPN"
      actions={<Button do={() => showDialog(<NewUser />)}>{p.vpn.addUser}</Button>}
      create={{ label: p.vpn.connect, form: <NewSite /> }}
    >
      <Section title={p.vpn.sites}>
        <Table<Site>
          rows={usePolled(sites)}
          source={sites}
          empty={['lock', p.vpn.noSites]}
          actions={(row) => [
            confirmedDelete(displayName(row), p.vpn.deleteSite, () => deleteSite(row)),
          ]}
          columns={[
            nameColumn('lock'),
            statusColumn,
            textColumn(p.vpn.peerAddress, (row) => row.peer_address),
            textColumn(
              p.networks.gateway,
              (row) => services?.find(({ id }) => id === row.vpnservice_id)?.external_v4_ip ?? '',
            ),
          ]}
        />
      </Section>
      <Section title={p.vpn.users}>
        <Table<RemoteUser>
          rows={usePolled(remoteUsers)}
          source={remoteUsers}
          empty={['user', p.vpn.noUsers]}
          actions={(row) => [
            confirmedDelete(displayName(row), p.vpn.deleteUser, () =>
              deleteVpn('remote_user', row.id),
            ),
          ]}
          columns={[
            nameColumn('user'),
            statusColumn,
            textColumn(p.servers.address, (row) => row.address),
            textColumn(p.vpn.router, routerOf),
          ]}
        />
      </Section>
      {services?.length !== 0 && (
        <Section title={p.vpn.services}>
          <Table<VpnService>
            rows={services}
            source={vpnServices}
            empty={['router', w.none]}
            actions={(row) => [
              confirmedDelete(displayName(row), p.networks.releaseWhy, () =>
                deleteVpn('vpnservice', row.id),
              ),
            ]}
            columns={[
              nameColumn('router'),
              statusColumn,
              textColumn(p.servers.address, (row) => row.external_v4_ip),
              textColumn(p.vpn.router, routerOf),
            ]}
          />
        </Section>
      )}
    </Page>
  );
}
