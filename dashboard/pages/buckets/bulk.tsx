/** Dialogs that work through many objects. */

import { useSignal } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { bucketInfo, deleteBucket } from '../../api/buckets/buckets.ts';
import { buckets, expandFolders, inBatches, type ObjectEntry } from '../../api/buckets/listing.ts';
import {
  copyObject,
  deleteCopied,
  deleteKeys,
  deleteObjects,
  findObject,
  storedAt,
} from '../../api/buckets/objects.ts';
import {
  hasBadSegment,
  planRelocation,
  type Relocation,
  targetKey,
} from '../../api/buckets/relocation.ts';
import { s3Path } from '../../api/buckets/requests.ts';
import { listUploads } from '../../api/buckets/uploads.ts';
import { listVersions, type Version } from '../../api/buckets/versions.ts';
import { call, hasStatus } from '../../api/http.ts';
import { Field, FieldError, plainOptions, Select, useFields } from '../../components/fields.tsx';
import { ResourceName } from '../../components/name.tsx';
import { drain, FirstOf, type TaskControl, TaskDialog } from '../../components/task.tsx';
import { finishAll, report, textOf } from '../../components/toasts.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { go } from '../../routes.ts';
import type { FolderProps } from './objects.tsx';

interface SelectionProps extends FolderProps {
  readonly entries: readonly ObjectEntry[];
  /** Called when the entries are gone. */
  readonly removed?: (() => void) | undefined;
}

/** The browser keeps each counted object in memory. */
const countedMax = 1_000_000;

/** Lists the objects of a selection, with those in its folders, and shows their count. */
function useCounted({ bucket, entries }: SelectionProps) {
  const sum = useSignal({ count: 0, bytes: 0, isComplete: false });
  const batches = useMemo(() => new Set<readonly ObjectEntry[]>(), []);
  const problem = useSignal<string | undefined>(undefined);
  useEffect(() => {
    let isShown = true;
    const add = async () => {
      for await (const batch of expandFolders(bucket, entries)) {
        if (!isShown) return;
        if (sum.value.count + batch.length > countedMax)
          throw new Error(p.buckets.tooMany(integer(countedMax)));
        batches.add(batch);
        const bytes = batch.reduce((all, one) => all + one.bytes, sum.value.bytes);
        sum.value = { count: sum.value.count + batch.length, bytes, isComplete: false };
      }
      sum.value = { ...sum.value, isComplete: true };
    };
    add().catch((error: unknown) => (problem.value = textOf(error)));
    return () => {
      isShown = false;
    };
  }, []);
  const { count, bytes, isComplete } = sum.value;
  const summary = (
    <div>
      <FirstOf
        all={entries}
        show={({ key, isFolder }) => <ResourceName of={key} icon={isFolder ? 'folder' : 'file'} />}
      />
      <p class={problem.value ? 'problem' : 'muted'}>
        {problem.value ?? `${p.buckets.files(count)} · ${size(bytes)}${isComplete ? '' : ' …'}`}
      </p>
    </div>
  );
  return { total: isComplete ? count : undefined, batches, summary };
}

function reportKept([first, ...others]: readonly string[]): void {
  if (first === undefined) return;
  const { keyReplaced, keysKept } = p.buckets;
  report(others.length === 0 ? keyReplaced(first) : keysKept(first, others.length));
}

/** The keys that a deletion or a move has left: the spared ones, and new ones in its folders. */
async function keysLeft(
  { bucket, entries }: Pick<SelectionProps, 'bucket' | 'entries'>,
  spared: ReadonlySet<string>,
): Promise<string[]> {
  const places = entries.filter(({ key, isFolder }) => isFolder || spared.has(key));
  const keys: string[] = [];
  for await (const { key } of storedAt(bucket, places)) keys.push(key);
  return keys;
}

/** Deletes the batches that remain in `queue`. */
async function deleteBatches<T>(
  queue: Set<readonly T[]>,
  { signal, advance }: TaskControl,
  remove: (batch: readonly T[]) => Promise<unknown>,
): Promise<void> {
  advance(0);
  for (const batch of queue) {
    signal.throwIfAborted();
    await remove(batch);
    queue.delete(batch);
    advance(batch.length);
  }
}

/** Deletes what it has counted, and nothing that was written since. */
export function DeleteObjects(props: SelectionProps) {
  const { bucket, isVersioned, removed } = props;
  const { total, batches, summary } = useCounted(props);
  const spared = useMemo(() => new Set<string>(), []);
  const run = async (control: TaskControl) => {
    await deleteBatches(batches, control, async (batch) => {
      for (const key of await deleteObjects(bucket, batch, { isVersioned })) spared.add(key);
    });
    reportKept(await keysLeft(props, spared));
    removed?.();
  };
  return (
    <TaskDialog title={p.buckets.deleteObjects} isDangerous total={total} run={run}>
      {summary}
      <p>{p.buckets.deleteWhy}</p>
    </TaskDialog>
  );
}

export type CopyMode = 'rename' | 'copy' | 'move';

type CopyProps = SelectionProps & { readonly mode: CopyMode };

/** Reads what the user typed as a name, or as a folder from the bucket's root. */
function relocationOf(
  { bucket, folder, entries, mode }: CopyProps,
  { target, path }: { readonly target: string; readonly path: string },
): Relocation {
  const renamed = mode === 'rename' ? entries[0] : undefined;
  const isFolder = renamed?.isFolder ?? true;
  // The open folder may have any name, since other clients can create one.
  const base = renamed || path.startsWith(folder) ? folder : '';
  const rest = renamed ? path : path.slice(base.length).replace(/^\//, '');
  const name = isFolder ? rest.replace(/\/$/, '') : rest;
  if ((renamed || rest !== '') && hasBadSegment(name))
    throw new FieldError('path', isFolder ? p.buckets.badFolder : p.buckets.badName);
  const from = renamed?.key ?? folder;
  const to = base + name + (isFolder && name !== '' ? '/' : '');
  const isInside = entries.some((one) => one.isFolder && to.startsWith(one.key));
  if (target === bucket && (from === to || isInside))
    throw new FieldError('path', p.buckets.intoItself);
  return { bucket, entries, target, from, to, isMove: mode !== 'copy' };
}

/** Checks the whole destination, and returns the work, which continues where it failed. */
async function prepare(relocation: Relocation, signal: AbortSignal) {
  const { bucket, target, isMove } = relocation;
  const { objects, taken, present } = await planRelocation(relocation, signal);
  const [first] = taken;
  if (first !== undefined)
    throw new FieldError(
      'path',
      taken.length === 1
        ? p.buckets.keyExists(first)
        : p.buckets.keysExist(first, taken.length - 1),
    );
  const queue = new Set(objects);
  const copied = new Map<string, string>();
  const spared = new Set<string>();
  const step = async ({ key, stamp }: ObjectEntry) => {
    const to = { bucket: target, key: targetKey(relocation, key) };
    // A copy that an earlier attempt made or found may have been deleted since.
    const earlier = present.has(key) ? stamp?.etag : copied.get(key);
    const isThere = earlier !== undefined && (await findObject(to.bucket, to.key)) !== undefined;
    const etag = isThere ? earlier : await copyIfThere({ bucket, key }, to);
    if (!isMove || etag === undefined) return;
    copied.set(key, etag);
    if (!(await deleteCopied({ bucket, key }, etag))) spared.add(key);
    copied.delete(key);
  };
  return async (control: TaskControl) => {
    await drain(queue, control, step);
    if (!isMove) return;
    // A folder that moves up can have its destination within itself.
    const own = new Set(
      target === bucket ? objects.map(({ key }) => targetKey(relocation, key)) : [],
    );
    reportKept((await keysLeft(relocation, spared)).filter((key) => !own.has(key)));
  };
}

/** Undefined if another client has deleted the source. */
async function copyIfThere(...[from, to]: Parameters<typeof copyObject>) {
  try {
    return await copyObject(from, to);
  } catch (error) {
    // A missing destination gives the same status.
    if (hasStatus(error, 404) && !(await findObject(from.bucket, from.key))) return undefined;
    throw error;
  }
}

export function CopyObjects(props: CopyProps) {
  const { bucket, folder, entries, mode, removed } = props;
  const { total, summary } = useCounted(props);
  const all = useCollection(buckets) ?? plainOptions([bucket]);
  const renamed = mode === 'rename' ? entries[0] : undefined;
  const [values, bind] = useFields({
    target: bucket,
    path: renamed?.key.slice(folder.length) ?? folder,
  });
  const plan = useRef<{ readonly of: string; readonly work: Awaited<ReturnType<typeof prepare>> }>(
    null,
  );
  const run = async (control: TaskControl) => {
    const of = JSON.stringify(values);
    if (plan.current?.of !== of) {
      const relocation = relocationOf(props, values);
      await finishAll();
      plan.current = { of, work: await prepare(relocation, control.signal) };
    }
    await plan.current.work(control);
    if (mode !== 'copy') removed?.();
  };
  return (
    <TaskDialog title={p.buckets.modes[mode]} total={total} run={run}>
      {summary}
      {!renamed && (
        <Select
          label={p.buckets.targetBucket}
          hint={p.hints.copyTarget}
          options={all}
          {...bind('target')}
        />
      )}
      <Field
        label={renamed ? w.name : p.buckets.targetFolder}
        hint={p.buckets.copyHint}
        {...bind('path')}
        required={renamed !== undefined}
        focus
      />
    </TaskDialog>
  );
}

export function DeleteBucket({ bucket }: { readonly bucket: string }) {
  const [{ name }, bind] = useFields({ name: '' });
  const { found, refusal } = useDebouncedRequest(bucket, async () => {
    const [{ count, bytes }, versions, uploads] = await Promise.all([
      bucketInfo(bucket),
      listVersions(bucket, '', { after: undefined, limit: 1, order: undefined }),
      listUploads(bucket),
    ]);
    return { count, bytes, isEmpty: versions.length + uploads.length === 0 };
  });
  const run = async ({ signal, advance }: TaskControl) => {
    // Without the typed name no object is deleted, not even one that arrived a moment ago.
    if (found?.isEmpty) await call(s3Path(bucket), { method: 'DELETE' });
    else if (name !== bucket) throw new FieldError('name', p.buckets.typeName(bucket));
    else {
      advance(0);
      await deleteBucket(bucket, signal, advance);
    }
    go('/buckets');
  };
  return (
    <TaskDialog title={p.buckets.deleteBucket} isDangerous total={found?.count} run={run}>
      <ResourceName of={bucket} icon="bucket" />
      {refusal !== undefined && <p class="problem">{textOf(refusal)}</p>}
      {found?.isEmpty === false && (
        <>
          <p class="muted">
            {p.buckets.files(found.count)} · {size(found.bytes)}
          </p>
          <p>
            {p.buckets.deleteBucketWhy} {w.irreversible}
          </p>
          <Field label={w.name} hint={p.buckets.typeName(bucket)} {...bind('name')} focus />
        </>
      )}
    </TaskDialog>
  );
}

export function DeleteVersions(props: {
  readonly bucket: string;
  readonly versions: readonly Version[];
  readonly removed: () => void;
}) {
  const { bucket, versions, removed } = props;
  const batches = useMemo(() => new Set(inBatches(versions)), []);
  const spared = useMemo<string[]>(() => [], []);
  const run = async (control: TaskControl) => {
    await deleteBatches(batches, control, async (batch) =>
      spared.push(...(await deleteKeys(bucket, batch))),
    );
    reportKept(spared);
    removed();
  };
  const title = w.deleteNamed(w.selectedCount(versions.length));
  return (
    <TaskDialog title={title} isDangerous total={versions.length} run={run}>
      <FirstOf all={versions} show={({ key }) => <ResourceName of={key} icon="file" />} />
      <p>{p.buckets.deleteVersionWhy}</p>
    </TaskDialog>
  );
}
