/** Dialogs that ask the server to work through many objects. */

import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { bucketInfo } from '../../api/buckets/buckets.ts';
import { buckets, expandFolders, type ObjectEntry } from '../../api/buckets/listing.ts';
import { hasBadSegment } from '../../api/buckets/objects.ts';
import { s3Path } from '../../api/buckets/requests.ts';
import type { Selected, TaskOrder, TaskTarget } from '../../api/buckets/tasks.ts';
import { listUploads } from '../../api/buckets/uploads.ts';
import { listVersions, type Version } from '../../api/buckets/versions.ts';
import { call } from '../../api/http.ts';
import { Field, FieldError, plainOptions, Select, useFields } from '../../components/fields.tsx';
import { ResourceName } from '../../components/name.tsx';
import { FirstOf } from '../../components/task.tsx';
import { textOf } from '../../components/toasts.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { go } from '../../routes.ts';
import { ServerTaskDialog } from './task-dialog.tsx';

export interface FolderProps {
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly folder: string;
  readonly isVersioned: boolean;
}

interface SelectionProps extends FolderProps {
  readonly entries: readonly ObjectEntry[];
  /** Called when the entries are gone. */
  readonly removed?: (() => void) | undefined;
}

/** A larger selection shows its count as incomplete. */
const countedMax = 100_000;

/**
 * The first entries of a selection, and the total size, including the objects in the selected
 * folders.
 */
function Summary({ bucket, entries }: SelectionProps) {
  const sum = useSignal({ count: 0, bytes: 0, isComplete: false });
  const problem = useSignal<string | undefined>(undefined);
  useEffect(() => {
    let isShown = true;
    const add = async () => {
      for await (const batch of expandFolders(bucket, entries)) {
        if (!isShown || sum.value.count >= countedMax) return;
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
  return (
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
}

const selectedOf = ({ key, isFolder }: ObjectEntry): Selected =>
  isFolder ? { key, is_folder: true } : { key };

const etagOf = ({ stamp }: Pick<ObjectEntry, 'stamp'>) => stamp?.etag && { etag: stamp.etag };

/** Spares what is written after the dialog has opened. */
function useDeletion(bucket: string, selection: readonly Selected[]): () => TaskOrder {
  const openedMs = useMemo(() => performance.now(), []);
  return () => ({ bucket, action: 'delete', selection, age_ms: performance.now() - openedMs });
}

export function DeleteObjects(props: SelectionProps) {
  const { bucket, entries, removed } = props;
  const selection = entries.map((one) => ({ ...selectedOf(one), ...etagOf(one) }));
  const order = useDeletion(bucket, selection);
  return (
    <ServerTaskDialog title={p.buckets.deleteObjects} isDangerous order={order} ended={removed}>
      <Summary {...props} />
      <p>{p.buckets.deleteWhy}</p>
    </ServerTaskDialog>
  );
}

export type CopyMode = 'rename' | 'copy' | 'move';

type CopyProps = SelectionProps & { readonly mode: CopyMode };

/** Reads what the user typed as a name, or as a folder from the bucket's root. */
function targetOf(
  { bucket, folder, entries, mode }: CopyProps,
  { target, path }: { readonly target: string; readonly path: string },
): TaskTarget {
  const renamed = mode === 'rename' ? entries[0] : undefined;
  const isFolder = renamed?.isFolder ?? true;
  // The open folder may have any name, since other clients can create such a folder.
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
  return { bucket: target, from, to };
}

export function CopyObjects(props: CopyProps) {
  const { bucket, folder, entries, mode, removed } = props;
  const all = useCollection(buckets) ?? plainOptions([bucket]);
  const renamed = mode === 'rename' ? entries[0] : undefined;
  const [values, bind] = useFields({
    target: bucket,
    path: renamed?.key.slice(folder.length) ?? folder,
  });
  const order = (): TaskOrder => ({
    bucket,
    action: mode === 'copy' ? 'copy' : 'move',
    selection: entries.map(selectedOf),
    target: targetOf(props, values),
  });
  return (
    <ServerTaskDialog
      title={p.buckets.modes[mode]}
      order={order}
      ended={mode === 'copy' ? undefined : removed}
    >
      <Summary {...props} />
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
    </ServerTaskDialog>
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
  const order = async (): Promise<TaskOrder | undefined> => {
    // Without the typed name no object is deleted, not even an object that arrived a moment ago.
    if (found?.isEmpty) return void (await call(s3Path(bucket), { method: 'DELETE' }));
    if (name !== bucket) throw new FieldError('name', p.buckets.typeName(bucket));
    return { bucket, action: 'delete-bucket', selection: [] };
  };
  return (
    <ServerTaskDialog
      title={p.buckets.deleteBucket}
      isDangerous
      disabled={found === undefined}
      order={order}
      ended={(isComplete) => isComplete && go('/buckets')}
    >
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
    </ServerTaskDialog>
  );
}

export function DeleteVersions(props: {
  readonly bucket: string;
  readonly versions: readonly Version[];
  readonly removed: () => void;
}) {
  const { bucket, versions, removed } = props;
  const selection = versions.map((one) => ({
    key: one.key,
    version_id: one.versionId,
    ...etagOf(one),
  }));
  const order = useDeletion(bucket, selection);
  const title = w.deleteNamed(w.selectedCount(versions.length));
  return (
    <ServerTaskDialog title={title} isDangerous order={order} ended={removed}>
      <FirstOf all={versions} show={({ key }) => <ResourceName of={key} icon="file" />} />
      <p>{p.buckets.deleteVersionWhy}</p>
    </ServerTaskDialog>
  );
}
