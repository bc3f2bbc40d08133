/** The project's alarms. */

import { servers } from '../../api/compute.ts';
import {
  type Alarm,
  alarms,
  createAlarm,
  deleteAlarm,
  isFiring,
  ruleOf,
  switchAlarm,
} from '../../api/usage/alarms.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Field, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { EnabledState, KnownState } from '../../components/state.tsx';
import { bulkDelete, nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { ServerLink } from '../servers/server-state.tsx';

export const Alarms = () => (
  <Page title={w.nav.alarms} create={{ label: p.alarms.create, form: <NewAlarm /> }}>
    <Table<Alarm>
      rows={useCollection(alarms)}
      source={alarms}
      hasFilter
      empty={['alarm', p.alarms.empty]}
      isPinned={isFiring}
      bulk={bulkDelete(deleteAlarm)}
      columns={[
        nameColumn('alarm'),
        {
          title: w.status,
          kind: 'long',
          sort: (row) => row.state,
          cell: (row) =>
            row.enabled ? (
              <>
                <KnownState of={row.state} words={p.alarms.states} />
                {isFiring(row) && (
                  <p>
                    <small>{row.state_reason}</small>
                  </p>
                )}
              </>
            ) : (
              <EnabledState isEnabled={false} />
            ),
        },
        timeColumn(p.alarms.since, (row) => row.state_timestamp),
        { title: p.usage.what, cell: (row) => <ServerLink id={ruleOf(row).resource_id} /> },
        textColumn(p.alarms.columns.watches, watchedBy),
      ]}
      actions={(row) => [
        {
          label: row.enabled ? w.disable : w.enable,
          isInline: true,
          run: () => switchAlarm(row, !row.enabled),
        },
        deleteAction(row, deleteAlarm),
      ]}
    />
  </Page>
);

const signs: Readonly<Record<string, string>> = {
  gt: '>',
  ge: '≥',
  lt: '<',
  le: '≤',
  eq: '=',
  ne: '≠',
};

/** For example `cpu_util > 80`. An alarm without a threshold shows its type. */
function watchedBy(alarm: Alarm): string {
  const { metric, metrics, comparison_operator: operator, threshold, event_type } = ruleOf(alarm);
  if (event_type !== undefined) return event_type;
  if (threshold === undefined) return alarm.type;
  const what = metric ?? p.alarms.metrics(metrics?.length ?? 0);
  return `${what} ${signs[operator ?? 'eq'] ?? ''} ${threshold}`;
}

/** A CPU alarm. Other kinds are created with `openstack alarm create`. */
function NewAlarm() {
  const all = useCollection(servers) ?? [];
  const [{ serverId, above, minutes, url }, bind] = useFields({
    serverId: all[0]?.id ?? '',
    above: '80',
    minutes: '5',
    url: '',
  });
  const name = p.alarms.busy(all.find(({ id }) => id === serverId)?.name ?? '');
  return (
    <FormDialog
      title={p.alarms.create}
      errors={{ url: ['alarm_actions'] }}
      submit={() =>
        createAlarm({
          name,
          serverId,
          url: url.trim(),
          above: Number(above),
          minutes: Number(minutes),
        })
      }
    >
      <Select
        label={p.alarms.server}
        hint={p.hints.watched}
        options={all}
        {...bind('serverId')}
        required
      />
      <Field
        label={p.alarms.above}
        hint={p.hints.above}
        type="number"
        min={1}
        max={100}
        {...bind('above')}
        required
      />
      <Field
        label={p.alarms.minutes}
        hint={p.hints.minutes}
        type="number"
        min={1}
        {...bind('minutes')}
        required
      />
      <Field label={p.alarms.url} hint={p.alarms.hint} {...bind('url')} />
    </FormDialog>
  );
}
