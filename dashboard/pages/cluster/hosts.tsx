/** Compute hosts. */

import { enableHost, type Host, hosts } from '../../api/cloud.ts';
import { listServers, type Server } from '../../api/compute.ts';
import { drainHost, type Move, movesFrom } from '../../api/drain.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Meter, Section } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { PlanPreview } from '../../components/plan-preview.tsx';
import { KnownState } from '../../components/state.tsx';
import {
  nameColumn,
  numberColumn,
  Table,
  textColumn,
  timeColumn,
} from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { usePolled } from '../../live/use-polled.ts';
import { useProjectNames } from '../admin/project-names.ts';
import { ServerState } from '../servers/server-state.tsx';

export const Hosts = () => (
  <>
    <Section title={w.nav.hosts}>
      <Table<Host>
        rows={usePolled(hosts)}
        source={hosts}
        empty={['host', p.cloud.noHosts]}
        columns={[
          nameColumn('host'),
          {
            title: w.status,
            sort: (row) => row.state,
            cell: (row) => (
              <>
                <KnownState of={row.state} words={p.cloud.hostStates} />{' '}
                {!row.enabled && <small>{p.cloud.closed(row.disabled_reason ?? '')}</small>}
              </>
            ),
          },
          numberColumn(w.nav.servers, (row) => row.servers),
          {
            title: w.home.uses.cpus,
            sort: (row) => row.vcpus_used,
            cell: (row) => <Meter used={row.vcpus_used} max={row.vcpus} />,
          },
          {
            title: w.home.uses.memory,
            sort: (row) => row.memory_used_mib,
            cell: (row) => (
              <Meter
                used={row.memory_used_mib}
                max={row.memory_mib}
                format={(mib) => size(mib * 2 ** 20)}
              />
            ),
          },
        ]}
        actions={({ id, enabled, servers }) => [
          {
            label: enabled ? w.disable : w.enable,
            isInline: true,
            run: () => enableHost(id, !enabled),
          },
          {
            label: p.cloud.empty,
            isInline: true,
            disabled: servers === 0,
            run: () =>
              showDialog(
                <PlanPreview
                  title={p.cloud.emptyIt(id)}
                  find={() => movesFrom(id)}
                  show={(moves) => <Migrations moves={moves} />}
                  begin={() => drainHost(id)}
                />,
              ),
          },
        ]}
      />
    </Section>
    <AllServers />
  </>
);

function AllServers() {
  const projectName = useProjectNames();
  return (
    <Section title={p.cluster.allServers}>
      <Table<Server>
        {...usePaged<Server>('all', (page) => listServers('', page, 'all'))}
        empty={['server', p.cluster.noServers]}
        columns={[
          nameColumn('server'),
          { title: w.status, cell: (row) => <ServerState server={row} /> },
          textColumn(w.project, (row) => projectName(row.tenant_id)),
          textColumn(p.cluster.kinds.compute, (row) => row['OS-EXT-SRV-ATTR:host'] ?? ''),
          timeColumn(w.created, (row) => row.created),
        ]}
      />
    </Section>
  );
}

const Migrations = ({ moves }: { readonly moves: readonly Move[] }) => (
  <>
    <p>{moves.length === 0 ? p.cloud.noServers : p.cloud.emptyWhy}</p>
    <ul class="rows">
      {moves.map(({ id, name, to, way, reason }) => (
        <li key={id}>
          <ResourceName of={name} icon="server" />
          <small>{to === null ? reason : p.cloud.goes(to, way === 'live')}</small>
        </li>
      ))}
    </ul>
  </>
);
