/** The project's load balancers, and the page of one load balancer with its listeners and pools. */
import {
  type Balancer,
  type BalancerPart,
  type BalancerPoolMember,
  balancers,
  changeBalancer,
  type L7Policy,
  type L7Rule,
  type Listener,
  loadBalancer,
  type Pool,
} from '../../api/functions/balancers.ts';
import { allocateFloatingIp, floatingIps, networks } from '../../api/network.ts';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { confirmedDelete } from '../../components/form.tsx';
import { DetailList, isMissing, Page, PendingPage, Section } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { State, StateWithReason } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Loading, useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolled, usePolling } from '../../live/use-polled.ts';
import { NewBalancer, NewListener, NewMember } from './forms.tsx';
import { healthOf } from './health.ts';

const statusColumn = {
  title: w.status,
  cell: (row: BalancerPart) => <StateWithReason {...healthOf(row)} reason={row.status_reason} />,
};

const deletion = (row: BalancerPart, path: string) =>
  confirmedDelete(displayName(row), p.balancers.deleteWhy, () => changeBalancer('DELETE', path));

const nameIn = (parts: readonly BalancerPart[], id: string | null): string =>
  parts
    .filter((one) => one.id === id)
    .map(displayName)
    .join();

const ruleText = ({ type, key, invert, compare_type, value }: L7Rule): string =>
  [type, key, invert && 'NOT', compare_type, value].filter(Boolean).join(' ');

function useFloatingIpOf(): (balancer: Balancer) => string {
  const all = useCollection(floatingIps);
  return ({ vip_port_id }) =>
    all?.find(({ port_id }) => port_id === vip_port_id)?.floating_ip_address ?? '';
}

export function Balancers() {
  const floatingIpOf = useFloatingIpOf();
  return (
    <Page title={w.nav.balancers} create={{ label: p.balancers.create, form: <NewBalancer /> }}>
      <Table<Balancer>
        rows={usePolled(balancers)}
        source={balancers}
        hasFilter
        empty={['balancer', p.balancers.none]}
        actions={(row) => [deletion(row, `loadbalancers/${row.id}?cascade=true`)]}
        columns={[
          nameColumn('balancer', ({ id }) => `/load-balancers/${id}`),
          statusColumn,
          textColumn(p.servers.address, (row) => row.vip_address),
          textColumn(p.balancers.floatingIp, floatingIpOf),
        ]}
      />
    </Page>
  );
}

export function BalancerPage({ id }: { readonly id: string }) {
  const [balancer, source] = useLoaded(id, () => loadBalancer(id));
  usePolling(source);
  const floatingIpOf = useFloatingIpOf();
  const external = useCollection(networks)?.find((one) => one['router:external']);
  const parent = [w.nav.balancers, '/load-balancers'] as const;
  if (balancer === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  const { listeners, policies, pools, stats } = balancer;
  const isCounted = listeners.some((one) => one.data_path === 'haproxy');
  return (
    <Page
      title={displayName(balancer)}
      parents={[parent]}
      status={<State {...healthOf(balancer)} />}
      actions={
        external &&
        !floatingIpOf(balancer) && (
          <Button do={() => allocateFloatingIp(external.id, balancer.vip_port_id)}>
            {p.networks.allocate}
          </Button>
        )
      }
      create={{ label: p.balancers.addListener, form: <NewListener balancer={balancer} /> }}
    >
      <DetailList
        of={{
          [w.status]: balancer.status_reason,
          [p.servers.address]: balancer.vip_address,
          [p.balancers.floatingIp]: floatingIpOf(balancer),
          [p.balancers.open]: isCounted && stats.active_connections,
          [p.balancers.total]: isCounted && stats.total_connections,
        }}
      />
      <Section title={p.balancers.listeners}>
        <Table<Listener>
          rows={listeners}
          source={source}
          empty={['connect', w.none]}
          actions={(row) => [deletion(row, `listeners/${row.id}`)]}
          columns={[
            nameColumn('connect'),
            statusColumn,
            textColumn(p.balancers.port, (row) => `${row.protocol} ${row.protocol_port}`),
            textColumn(p.balancers.defaultPool, (row) => nameIn(pools, row.default_pool_id)),
            textColumn(p.balancers.dataPath, (row) =>
              row.data_path === 'ovn' ? 'OVN' : 'HAProxy',
            ),
          ]}
        />
      </Section>
      {policies.length > 0 && (
        <Section title={p.balancers.policies} hint={p.balancers.policiesHint}>
          <Table<L7Policy>
            rows={policies}
            actions={(row) => [
              confirmedDelete(displayName(row), w.irreversible, () =>
                changeBalancer('DELETE', `l7policies/${row.id}`),
              ),
            ]}
            columns={[
              nameColumn('balancer'),
              statusColumn,
              textColumn(p.balancers.listener, (row) => nameIn(listeners, row.listener_id)),
              {
                title: p.balancers.rules,
                kind: 'long',
                cell: ({ rules }) =>
                  rules
                    .filter((rule) => rule.admin_state_up)
                    .map(ruleText)
                    .map((text) => (
                      <div key={text}>
                        <code>{text}</code>
                      </div>
                    )),
              },
              textColumn(
                p.buckets.whatEnds,
                (row) =>
                  `${row.action} ${row.redirect_url ?? row.redirect_prefix ?? nameIn(pools, row.redirect_pool_id)}`,
              ),
            ]}
          />
        </Section>
      )}
      {pools.map((pool) => (
        <PoolSection key={pool.id} balancer={balancer} pool={pool} source={source} />
      ))}
    </Page>
  );
}

function PoolSection({
  balancer,
  pool,
  source,
}: {
  readonly balancer: Balancer;
  readonly pool: Pool;
  readonly source: Loading;
}) {
  const pathOf = ({ id }: BalancerPoolMember): string => `pools/${pool.id}/members/${id}`;
  const actions = (
    <>
      <Button do={() => showDialog(<NewMember balancer={balancer} pool={pool} />)}>
        {p.balancers.addMember}
      </Button>
      <Button do={deletion(pool, `pools/${pool.id}`).run}>{p.balancers.deletePool}</Button>
    </>
  );
  return (
    <Section title={`${p.balancers.pool} ${displayName(pool)}`} actions={actions}>
      <Table<BalancerPoolMember>
        rows={pool.members}
        source={source}
        empty={['server', w.none]}
        actions={(row) => [
          {
            label: row.weight === 0 ? p.balancers.resume : p.balancers.drain,
            isInline: true,
            run: () =>
              changeBalancer('PUT', pathOf(row), { member: { weight: row.weight === 0 ? 1 : 0 } }),
          },
          deletion(row, pathOf(row)),
        ]}
        columns={[
          nameColumn('server'),
          statusColumn,
          textColumn(p.servers.address, (row) => row.address),
          textColumn(p.balancers.memberPort, (row) => String(row.protocol_port)),
          textColumn(p.balancers.weight, (row) => String(row.weight)),
        ]}
      />
    </Section>
  );
}
