/** The project's servers, paged by the API. */

import { useEffect } from 'preact/hooks';
import {
  deletedServers,
  deleteServer,
  listServers,
  type Server,
  type ServerAddress,
  settleDeletedServer,
} from '../../api/compute.ts';
import { finishServers } from '../../api/server-access.ts';
import { Deleted } from '../../components/deleted.tsx';
import { Filter } from '../../components/fields.tsx';
import { Page } from '../../components/layout.tsx';
import { displayName, Name, ResourceName } from '../../components/name.tsx';
import { bulkDelete, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { queryParam } from '../../routes.ts';
import { serverActions } from './actions.tsx';
import { NewServer } from './new-server.tsx';
import { flavorText, ServerState } from './server-state.tsx';

const rank = (address: ServerAddress): number =>
  (address['OS-EXT-IPS:type'] === 'floating' ? 0 : 2) + (address.version === 4 ? 0 : 1);

const bestAddress = (server: Server): string =>
  Object.values(server.addresses)
    .flat()
    .toSorted((a, b) => rank(a) - rank(b))[0]?.addr ?? '';

function ServerName({ of }: { readonly of: Server }) {
  const driver = of['pileus:driver'];
  const icon = driver === 'container' ? 'container' : 'server';
  return (
    <>
      <ResourceName icon={icon} of={displayName(of)} href={`/servers/${of.id}`} />
      {driver && <small> {driver}</small>}
    </>
  );
}

export function ServerList() {
  const name = queryParam('name').trim();
  const paged = usePaged<Server>(name, (page) => listServers(name, page));
  useEffect(() => finishServers(paged.rows ?? []), [paged.rows]);
  return (
    <Page title={w.nav.servers} create={{ label: w.forms.server, form: <NewServer /> }}>
      <Table<Server>
        {...paged}
        toolbar={<Filter />}
        isFiltered={name !== ''}
        empty={['server', p.servers.empty]}
        actions={serverActions}
        bulk={bulkDelete(deleteServer)}
        columns={[
          {
            title: w.name,
            sort: displayName,
            sortKey: 'display_name',
            cell: (row) => <ServerName of={row} />,
          },
          {
            title: w.status,
            sort: (row) => row.status,
            cell: (row) => <ServerState server={row} />,
          },
          textColumn(p.servers.address, bestAddress),
          {
            title: p.servers.size,
            sort: (row) => row.flavor.ram,
            cell: ({ flavor }) => (
              <>
                <Name of={flavor.original_name} /> <small class="line">{flavorText(flavor)}</small>
              </>
            ),
          },
          { ...timeColumn(w.created, (row: Server) => row.created), sortKey: 'created_at' },
        ]}
      />
      <Deleted
        of={deletedServers}
        icon="server"
        settle={settleDeletedServer}
        page={({ id }) => `/servers/${id}`}
      />
    </Page>
  );
}
