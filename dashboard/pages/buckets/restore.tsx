/** Undelete, and the restore of a bucket or a folder to an earlier time. */
import { useSignal } from '@preact/signals';
import { useContext, useEffect, useMemo } from 'preact/hooks';
import {
  cancelRestore,
  previewRestore,
  type RestorePreview,
  type RestoreScope,
  restoreActions,
  restoreOf,
  startRestore,
} from '../../api/buckets/restore.ts';
import { Button } from '../../components/button.tsx';
import { CloseDialog, Dialog, showDialog } from '../../components/dialog.tsx';
import { Field, localTime, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card, DetailList, Meter } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { integer, moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { queryParam } from '../../routes.ts';
import type { BucketProps } from './access.tsx';

const words = p.restore;
const labels = { undelete: words.undeleted, revert: words.reverted, delete: words.deleted };
const sumOf = (counts: Readonly<Record<string, number>>) =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

export function RestoreButtons({ bucket }: BucketProps) {
  const open = (mode: RestoreScope['mode']) =>
    showDialog(<RestoreDialog bucket={bucket} mode={mode} prefix={queryParam('begins')} />);
  return (
    <>
      <Button do={() => open('undelete')}>{words.undelete}</Button>
      <Button icon="history" do={() => open('revert')}>
        {words.title}
      </Button>
    </>
  );
}

function RestoreDialog({ bucket, mode, prefix: folder, at }: BucketProps & RestoreScope) {
  const close = useContext(CloseDialog);
  const isRevert = mode === 'revert';
  const initial = useMemo(() => localTime(at ? Date.parse(at) : Date.now() - 3_600_000), []);
  const [{ prefix, time }, bind] = useFields({ prefix: folder, time: isRevert ? initial : '' });
  // The field has no milliseconds.
  const instant = at !== undefined && time === initial ? at : new Date(time).toJSON();
  const scope = { mode, prefix, ...(instant && { at: instant }) };
  const key = JSON.stringify(scope);
  const shown = useSignal<{ key: string; preview: RestorePreview } | undefined>(undefined);
  const preview = shown.value?.key === key ? shown.value.preview : undefined;
  const aborter = useMemo(() => new AbortController(), [key]);
  useEffect(() => () => aborter.abort(), [aborter]);
  const expected = preview?.next === null ? sumOf(preview.counts) : 0;
  const submit = async () => {
    if (expected > 0) return startRestore(bucket, scope, expected).then(close);
    for await (const sum of previewRestore(bucket, scope)) {
      if (aborter.signal.aborted) return;
      shown.value = { key, preview: sum };
    }
  };
  return (
    <Dialog title={isRevert ? words.title : words.undelete}>
      <Form
        button={expected > 0 ? words.apply : words.preview}
        submit={submit}
        secondary={<Button do={() => close?.()}>{w.cancel}</Button>}
      >
        <p class="muted">{words.why}</p>
        <Field label={p.buckets.prefix} hint={p.hints.prefix} {...bind('prefix')} focus />
        <Field
          label={isRevert ? words.time : words.since}
          hint={isRevert ? words.timeHint : words.sinceHint}
          type="datetime-local"
          step={1}
          {...bind('time')}
          required={isRevert}
        />
        {preview && <Changes of={preview} />}
      </Form>
    </Dialog>
  );
}

const Changes = ({
  of: { counts, examples, examined, unrestorable, warnings, next },
}: {
  of: RestorePreview;
}) => (
  <div role="status" class="stack">
    {next !== null && <p>{p.buckets.processed(integer(examined))}</p>}
    {next === null && sumOf(counts) === 0 && !unrestorable?.count && <p>{words.nothing}</p>}
    {restoreActions
      .filter((action) => counts[action] > 0)
      .map((action) => (
        <div key={action}>
          <strong>
            {labels[action]}: {integer(counts[action])}
          </strong>
          <ul class="bullets">
            {examples
              .filter((one) => one.action === action)
              .map(({ key }) => (
                <li key={key}>
                  <Name of={key} />
                </li>
              ))}
          </ul>
        </div>
      ))}
    {unrestorable !== undefined && unrestorable.count > 0 && (
      <p class="notice">
        {words.failed}: {integer(unrestorable.count)}
      </p>
    )}
    {warnings.map((warning) => (
      <p key={warning} class="notice" lang="en">
        {warning}
      </p>
    ))}
  </div>
);

export function LastRestore({ bucket }: BucketProps) {
  const [restore, source] = useLoaded(bucket, () => restoreOf(bucket));
  usePolling(source, restore?.state === 'running' ? 1_000 : 15_000);
  if (!restore) return <LoadProblem of={source} />;
  const { state, counts, prefix, started_at, failures, error, expected } = restore;
  const undo = () =>
    showDialog(<RestoreDialog bucket={bucket} mode="revert" prefix={prefix} at={started_at} />);
  return (
    <Card
      title={words.last}
      hint={`${moment(started_at)} · ${prefix || p.buckets.allObjects}`}
      actions={
        <>
          <State
            word={words[state]}
            kind={({ running: 'working', done: 'good', cancelled: 'off' } as const)[state]}
          />
          {state === 'running' ? (
            <Button do={() => cancelRestore(bucket)}>{w.cancel}</Button>
          ) : (
            <Button do={undo}>{words.undo}</Button>
          )}
        </>
      }
    >
      {state === 'running' && (
        <Meter used={sumOf(counts)} max={Math.max(expected, sumOf(counts))} />
      )}
      {error && <p class="problem">{error}</p>}
      <DetailList
        of={Object.fromEntries([
          ...Object.entries({ ...labels, superseded: words.superseded, failed: words.failed }).map(
            ([outcome, label]) => {
              const count = counts[outcome as keyof typeof counts];
              return [label, count > 0 && integer(count)];
            },
          ),
          ...failures.map(({ name, reason }) => [name, reason]),
        ])}
      />
    </Card>
  );
}
