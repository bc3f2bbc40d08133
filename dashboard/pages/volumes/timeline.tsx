/** A volume's restore points, newest first: snapshots, backups, undo points and retention. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { type Backup, backups, restoreBackup } from '../../api/volumes/backups.ts';
import {
  beginVolume,
  deleteUndoPoint,
  revertTo,
  type Snapshot,
  snapshots,
  undoPointsOf,
  type Volume,
} from '../../api/volumes/volumes.ts';
import { operands } from '../../command-arguments.ts';
import { type Action, RowActions } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, localTime, useFields } from '../../components/fields.tsx';
import {
  confirmAction,
  confirmedDelete,
  FormDialog,
  namingAction,
} from '../../components/form.tsx';
import { Icon } from '../../components/icon.tsx';
import { Card, Empty } from '../../components/layout.tsx';
import { displayName, Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { dateOf, formatDateTime, inlineName, moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { go } from '../../routes.ts';
import { backupActions, mayRevert, snapshotActions } from './copies.tsx';
import { SnapshotSchedule } from './schedule.tsx';

interface RestorePoint {
  readonly id: string;
  readonly kind: 'snapshot' | 'backup' | 'history';
  readonly name: string;
  readonly time: string;
  /** What kind of point this is, in words. */
  readonly detail?: string;
  readonly status: string;
  readonly actions: readonly Action[];
}

interface TimelineProps {
  readonly volume: Volume;
  /** The start of the retention period, if the volume has one. */
  readonly since: string | undefined;
}

const words = p.volumes.points;
const batchSize = 20;

const openClone = (id: string) => go(`/volumes/${id}`);

export function Timeline({ volume, since }: TimelineProps) {
  const count = useSignal(batchSize);
  const isOwn = ({ id, volume_id }: Snapshot | Backup) =>
    volume_id === volume.id && !isDeleting(id);
  const pointOf = (row: Snapshot | Backup, clone: (name: string) => Promise<string>) => {
    const initial = p.volumes.copyOf(displayName(volume));
    const action: Action = {
      ...namingAction(p.volumes.copy, 'copy', initial, (name) => clone(name).then(openClone)),
      isInline: true,
      disabled: row.status !== 'available',
    };
    return [{ id: row.id, name: displayName(row), status: row.status }, action] as const;
  };
  const points: RestorePoint[] = [];
  for (const row of useCollection(snapshots)?.filter(isOwn) ?? []) {
    const [point, clone] = pointOf(row, (name) => beginVolume({ name, snapshot_id: row.id }));
    const actions = [clone, ...snapshotActions(row, volume)];
    const detail = words.kinds[row['pileus:scheduled'] ? 'scheduled' : 'snapshot'];
    points.push({ ...point, kind: 'snapshot', detail, time: row.created_at, actions });
  }
  const [undoPoints = [], undoSource] = useLoaded(volume.id, () => undoPointsOf(volume.id));
  for (const { id, created_at: time, expires_at } of undoPoints) {
    const text = `${words.reverting(inlineName(displayName(volume)), moment(time))} ${words.revertWhy}`;
    const undo: Action = {
      label: words.undo,
      icon: 'history',
      isInline: true,
      disabled: !mayRevert(volume),
      run: () => confirmAction(words.undo, text, () => revertTo(volume.id, { undo_point_id: id })),
    };
    const detail = words.keptUntil(formatDateTime(expires_at));
    const remove = confirmedDelete(words.beforeRevert, w.irreversible, async () => {
      await deleteUndoPoint(volume.id, id);
      await undoSource.refresh();
    });
    const point = {
      id,
      name: words.beforeRevert,
      status: 'available',
      actions: [undo, { ...remove, isInline: false }],
    };
    points.push({ ...point, detail, kind: 'snapshot', time });
  }
  for (const row of useCollection(backups)?.filter(isOwn) ?? []) {
    const [point, clone] = pointOf(row, (name) => restoreBackup(row.id, name));
    const time = row.data_timestamp ?? row.created_at;
    const actions = [clone, ...backupActions(row)];
    points.push({ ...point, kind: 'backup', detail: words.kinds.backup, time, actions });
  }
  if (since !== undefined) {
    const point = { id: '', name: words.retention, status: 'available', actions: [] };
    points.push({ ...point, kind: 'history', time: since });
  }
  const msOf = ({ time }: RestorePoint) => dateOf(time).getTime();
  points.sort((a, b) => msOf(b) - msOf(a));
  const retained = points.findIndex(({ kind }) => kind === 'history');
  return (
    <Card title={words.title} hint={words.hint}>
      <LoadProblem of={snapshots} />
      <LoadProblem of={backups} />
      <LoadProblem of={undoSource} />
      <SnapshotSchedule volume={volume} />
      {points.length === 0 && <Empty icon="history" text={words.empty} />}
      <ol class="timeline">
        {since !== undefined && (
          <li class="retained">
            <Icon name="history" />
            <div>
              {words.now}
              <small>{words.anyTime}</small>
            </div>
            <span class="actions">
              <Button icon="copy" do={() => showDialog(<CloneAt volume={volume} since={since} />)}>
                {words.cloneAt}
              </Button>
              <Button
                icon="history"
                do={() => showDialog(<RevertAt volume={volume} since={since} />)}
              >
                {words.revertAt}
              </Button>
            </span>
          </li>
        )}
        {points.slice(0, count.value).map((point, at) => (
          <Entry key={point.id} point={point} isRetained={at < retained} />
        ))}
      </ol>
      {points.length > count.value && (
        <Button needs="nothing" do={() => (count.value += batchSize)}>
          {p.cluster.showMore}
        </Button>
      )}
    </Card>
  );
}

function Entry({
  point: { kind, name, time, detail, status, actions },
  isRetained,
}: {
  readonly point: RestorePoint;
  readonly isRetained: boolean;
}) {
  return (
    <li class={isRetained ? 'retained' : undefined}>
      <Icon name={kind} />
      <div>
        <span>
          <Name of={name} />{' '}
          {status !== 'available' && <KnownState of={status} words={p.volumeStates} />}
        </span>
        <small>
          {moment(time)}
          {detail !== undefined && ` · ${detail}`}
        </small>
      </div>
      <RowActions of={actions} name={name} />
    </li>
  );
}

function RevertAt({ volume, since }: { readonly volume: Volume; readonly since: string }) {
  const [{ time }, bind] = useFields({ time: useMemo(() => localTime(Date.now()), []) });
  const submit = () => revertTo(volume.id, { as_of: new Date(time).toJSON() ?? '' });
  return (
    <FormDialog title={words.revertAt} kind="middle" isDangerous submit={submit}>
      <p>{words.revertWhy}</p>
      <Field
        label={p.restore.time}
        type="datetime-local"
        step={1}
        min={localTime(dateOf(since).getTime())}
        hint={words.between(moment(since))}
        {...bind('time')}
        focus
        required
      />
    </FormDialog>
  );
}

function CloneAt({ volume, since }: { readonly volume: Volume; readonly since: string }) {
  const now = useMemo(() => localTime(Date.now()), []);
  const initial = { name: p.volumes.copyOf(displayName(volume)), time: now };
  const [{ name, time }, bind] = useFields(initial);
  const asOf = new Date(time).toJSON() ?? '';
  const submit = () => beginVolume({ name, source_volid: volume.id }, asOf);
  const source = ['--source', volume.id, '--hint', `pileus:as-of=${asOf}`];
  return (
    <FormDialog
      title={words.cloneAt}
      kind="middle"
      submit={() => submit().then(openClone)}
      errors={{ time: ['no-history'] }}
    >
      <Field
        label={w.activity.begun}
        type="datetime-local"
        step={1}
        hint={words.between(moment(since))}
        {...bind('time')}
        focus
        required
      />
      <Field label={w.name} hint={p.hints.name} {...bind('name')} required />
      <Commands
        lines={[['openstack', 'volume', 'create', ...source, ...operands(name)]]}
        send={submit}
      />
    </FormDialog>
  );
}
