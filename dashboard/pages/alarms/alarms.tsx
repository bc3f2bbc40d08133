/** What the project watches, and how that is. */
import { useSignal } from '@preact/signals';
import { servers } from '../../api/compute.ts';
import {
  type Alarm,
  alarms,
  createAlarm,
  deleteAlarm,
  ruleOf,
  switchAlarm,
} from '../../api/usage/alarms.ts';
import { Button } from '../../components/button.tsx';
import { Field, Pick } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';

export function Alarms() {
  const shown = useCollection(alarms)?.filter(({ id }) => !isDeleting(id));
  const { columns } = p.alarms;
  return (
    <>
      <div class="title">
        <h1>{p.alarms.title}</h1>
      </div>
      <LoadProblem of={alarms} />
      {shown?.length === 0 && <p class="empty">{p.alarms.empty}</p>}
      {shown !== undefined && shown.length > 0 && (
        <Table columns={[columns.name, columns.watches, columns.state, '']}>
          {shown.map((alarm) => (
            <Row key={alarm.id} alarm={alarm} />
          ))}
        </Table>
      )}
      <NewAlarm />
    </>
  );
}

const signs: Readonly<Record<string, string>> = {
  gt: '>',
  ge: '≥',
  lt: '<',
  le: '≤',
  eq: '=',
  ne: '≠',
};

/** `cpu_util > 80`; what has no threshold is called by its kind. */
function watchedBy(alarm: Alarm): string {
  const { metric, metrics, comparison_operator: operator, threshold, event_type } = ruleOf(alarm);
  if (event_type !== undefined) return event_type;
  if (threshold === undefined) return alarm.type;
  const what = metric ?? p.alarms.metrics(metrics?.length ?? 0);
  return `${what} ${signs[operator ?? 'eq'] ?? ''} ${threshold}`;
}

function Row({ alarm }: { readonly alarm: Alarm }) {
  const { id, name, enabled, state, state_reason: reason } = alarm;
  const { columns } = p.alarms;
  return (
    <tr>
      <th scope="row">
        <Name of={name} />
      </th>
      <td data-label={columns.watches}>{watchedBy(alarm)}</td>
      <td data-label={columns.state}>
        <span title={reason}>{enabled ? p.alarms.states[state] : p.alarms.off}</span>
      </td>
      <td class="does">
        <Button
          label={enabled ? p.alarms.switchOff(name) : p.alarms.switchOn(name)}
          do={() => switchAlarm(alarm, !enabled)}
        >
          {enabled ? p.alarms.turnOff : p.alarms.turnOn}
        </Button>
        <Button
          label={p.alarms.delete(name)}
          do={() => deleteLater({ id, name }, (isClosing) => deleteAlarm(id, isClosing))}
        >
          ✕
        </Button>
      </td>
    </tr>
  );
}

/** The one that most people want; the command line makes all others. */
function NewAlarm() {
  const all = useCollection(servers);
  const chosen = useSignal<string | undefined>(undefined);
  const above = useSignal('80');
  const minutes = useSignal('5');
  const url = useSignal('');
  if (all === undefined || all.length === 0) return null;
  const server = all.find(({ id }) => id === chosen.value) ?? all[0];
  const isWrong = [above, minutes].some(({ value }) => !(Number(value) > 0));
  const create = async () => {
    if (server === undefined) return;
    await createAlarm({
      name: p.alarms.busy(server.name),
      serverId: server.id,
      url: url.value.trim(),
      above: Number(above.value),
      minutes: Math.ceil(Number(minutes.value)),
    });
  };
  return (
    <>
      <h2 class="below">{p.alarms.new}</h2>
      <InlineForm button={p.alarms.create} do={create} disabled={isWrong}>
        <Pick
          label={p.alarms.server}
          options={all.map(({ id, name }) => ({ id, name }))}
          value={server?.id}
          set={(id) => (chosen.value = id)}
        />
        <Field
          label={p.alarms.above}
          value={above.value}
          set={(value) => (above.value = value)}
          type="number"
          min={1}
          max={100}
        />
        <Field
          label={p.alarms.minutes}
          value={minutes.value}
          set={(value) => (minutes.value = value)}
          type="number"
          min={1}
        />
        <Field label={p.alarms.url} value={url.value} set={(value) => (url.value = value)} />
      </InlineForm>
      <p>{p.alarms.hint}</p>
    </>
  );
}
