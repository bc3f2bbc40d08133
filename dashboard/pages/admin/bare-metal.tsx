/** Bare-metal nodes. Provision states keep the names that `openstack baremetal` shows. */

import {
  type BareMetalNode,
  bareMetalNodes,
  provisionNode,
  setNodeMaintenance,
} from '../../api/cluster/bare-metal.ts';
import { confirmAction } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { State, type StateKind } from '../../components/state.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';

const startStates = [
  ['manage', ['enroll', 'available', 'inspect failed', 'clean failed']],
  ['inspect', ['manageable', 'inspect failed']],
  ['abort', ['inspect wait', 'clean wait']],
] as const;

function kindOf({
  provision_state: state,
  target_provision_state: target,
}: BareMetalNode): StateKind {
  if (target !== null) return 'working';
  if (state.endsWith('failed')) return 'bad';
  return state === 'active' || state === 'available' ? 'good' : 'off';
}

export const BareMetal = () => (
  <Page title={w.nav.bareMetal}>
    <Table<BareMetalNode>
      rows={usePolled(bareMetalNodes)}
      source={bareMetalNodes}
      hasFilter
      empty={['host', p.bareMetal.empty]}
      columns={[
        nameColumn('host'),
        {
          title: w.status,
          kind: 'long',
          sort: (row) => row.provision_state,
          cell: (row) => (
            <>
              <State word={row.provision_state} kind={kindOf(row)} />{' '}
              {row.maintenance && <State word={p.bareMetal.maintenance} kind="off" />}
              {row.last_error && (
                <p>
                  <small>{row.last_error}</small>
                </p>
              )}
            </>
          ),
        },
        textColumn(p.bareMetal.power, ({ power_state: power }) =>
          power === null ? '' : p.bareMetal[power === 'power on' ? 'on' : 'off'],
        ),
        textColumn(p.bareMetal.resourceClass, (row) => row.resource_class ?? ''),
        textColumn(p.alarms.server, (row) => row.instance_info.display_name ?? ''),
        numberColumn(p.bareMetal.cpus, (row) => Number(row.properties.cpus) || 0),
        numberColumn(
          w.home.uses.memory,
          (row) => (Number(row.properties.memory_mb) || 0) * 1024 ** 2,
          size,
        ),
      ]}
      actions={({ id, name, provision_state, maintenance }) => [
        ...startStates.map(
          ([verb, states]) =>
            states.some((state) => state === provision_state) && {
              label: p.bareMetal[verb],
              run: () => provisionNode(id, verb),
            },
        ),
        provision_state === 'manageable' && {
          label: p.bareMetal.provide,
          isDangerous: true,
          run: () =>
            confirmAction(p.bareMetal.provide, <p>{p.bareMetal.erases(name)}</p>, () =>
              provisionNode(id, 'provide'),
            ),
        },
        {
          label: maintenance ? p.bareMetal.endMaintenance : p.bareMetal.startMaintenance,
          run: () => setNodeMaintenance(id, !maintenance),
        },
      ]}
    />
  </Page>
);
