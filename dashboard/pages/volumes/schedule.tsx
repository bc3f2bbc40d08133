/** A volume's snapshot schedule, and its form. */
import { type Schedule, scheduleOf, setSchedule, type Volume } from '../../api/volumes/volumes.ts';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { formatDateTime, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';

const words = p.volumes.schedule;
const periods = ['minutely', 'hourly', 'daily', 'weekly', 'monthly'] as const;
type Counts = Record<(typeof periods)[number], string>;

function countsOf(keep: string): Counts {
  const given = Object.fromEntries(keep.split(',').map((rule) => rule.split('=')));
  return { minutely: '0', hourly: '0', daily: '0', weekly: '0', monthly: '0', ...given };
}

const usedIn = (counts: Counts) => periods.filter((period) => Number(counts[period]) > 0);

export function SnapshotSchedule({ volume }: { readonly volume: Volume }) {
  const [schedule, source] = useLoaded(volume.id, () => scheduleOf(volume.id));
  // A missed snapshot causes no event.
  usePolling(source, 30_000);
  if (schedule === undefined) return <LoadProblem of={source} />;
  const counts = countsOf(schedule?.keep ?? '');
  const rules = usedIn(counts).map((period) => `${words.periods[period]}: ${counts[period]}`);
  const edit = () => showDialog(<ScheduleForm volume={volume} schedule={schedule} />);
  return (
    <>
      <ul class="rows schedule">
        <li>
          <span>
            {schedule === null ? words.none : rules.join(' · ')}
            <br />
            {schedule?.missed === false && (
              <small>{words.next(formatDateTime(schedule.due_at))}</small>
            )}
          </span>
          <Button icon="snapshot" do={edit}>
            {words.title}
          </Button>
        </li>
      </ul>
      {schedule?.missed && (
        <p class="notice">
          {words.missed(formatDateTime(schedule.due_at))} {schedule.failure}
        </p>
      )}
    </>
  );
}

interface FormProps {
  readonly volume: Volume;
  readonly schedule: Schedule | null;
}

function ScheduleForm({ volume, schedule }: FormProps) {
  const initial = countsOf(schedule?.keep ?? 'hourly=24,daily=7');
  const [counts, bind, , changed] = useFields(initial);
  const used = usedIn(counts);
  const submit = async () => {
    const stored = await scheduleOf(volume.id);
    const next = stored === null ? counts : { ...countsOf(stored.keep), ...changed };
    const rules = usedIn(next).map((period) => `${period}=${Number(next[period])}`);
    await setSchedule(volume.id, rules.join() || 'none');
  };
  const total = used.reduce((sum, period) => sum + Number(counts[period]), 0);
  return (
    <FormDialog title={words.title} button={w.save} submit={submit}>
      <p class="muted">{words.hint}</p>
      {periods.map((period) => (
        <Field
          key={period}
          label={words.periods[period]}
          hint={words.periodHints[period]}
          type="number"
          min={0}
          {...bind(period)}
        />
      ))}
      <p>{total === 0 ? words.ends : words.quota(total, total * volume.size)}</p>
    </FormDialog>
  );
}
