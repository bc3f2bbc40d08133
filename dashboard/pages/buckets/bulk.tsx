/** Dialogs that work through many objects. Closing one stops its work. */

import { useSignal } from '@preact/signals';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import { deleteBucket } from '../../api/buckets/buckets.ts';
import { buckets, expandFolders, type ObjectEntry } from '../../api/buckets/listing.ts';
import { copyObject, deleteObjects } from '../../api/buckets/objects.ts';
import { s3Path } from '../../api/buckets/requests.ts';
import { listUploads } from '../../api/buckets/uploads.ts';
import { listVersions } from '../../api/buckets/versions.ts';
import { call } from '../../api/http.ts';
import { Field, FieldError, plainOptions, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { ResourceName } from '../../components/name.tsx';
import { finishAll } from '../../components/toasts.tsx';
import { integer, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { go } from '../../routes.ts';
import type { FolderProps } from './objects.tsx';

function useBulkWork() {
  const count = useSignal(0);
  const aborter = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => aborter.abort(), []);
  return {
    signal: aborter.signal,
    advance: (by: number) => (count.value += by),
    status: count.value > 0 && <p role="status">{p.buckets.processed(integer(count.value))}</p>,
  };
}

interface SelectionProps extends FolderProps {
  readonly entries: readonly ObjectEntry[];
}

const namedMax = 8;

const Selected = ({ entries }: Pick<SelectionProps, 'entries'>) => (
  <ul class="plain">
    {entries.slice(0, namedMax).map(({ key, isFolder }) => (
      <li key={key}>
        <ResourceName of={key} icon={isFolder ? 'folder' : 'file'} />
      </li>
    ))}
    {entries.length > namedMax && <li>{w.home.more(entries.length - namedMax)}</li>}
  </ul>
);

export function DeleteObjects({ bucket, entries, isVersioned }: SelectionProps) {
  const { signal, advance, status } = useBulkWork();
  const submit = async () => {
    for await (const batch of expandFolders(bucket, entries)) {
      signal.throwIfAborted();
      // A folder is deleted with whatever it holds by now.
      const victims = batch.map((one) =>
        entries.includes(one) ? one : { ...one, stamp: undefined },
      );
      await deleteObjects(bucket, victims, { isVersioned });
      advance(batch.length);
    }
  };
  return (
    <FormDialog title={p.buckets.deleteObjects} kind="middle" isDangerous submit={submit}>
      <Selected entries={entries} />
      <p>{p.buckets.deleteWhy}</p>
      {status}
    </FormDialog>
  );
}

export type CopyMode = 'rename' | 'copy' | 'move';

export function CopyObjects({
  bucket,
  folder,
  entries,
  mode,
}: SelectionProps & { readonly mode: CopyMode }) {
  const { signal, advance, status } = useBulkWork();
  const all = useCollection(buckets) ?? plainOptions([bucket]);
  const renamed = mode === 'rename' ? entries[0] : undefined;
  const [{ target, path }, bind] = useFields({
    target: bucket,
    path: renamed?.key.slice(folder.length) ?? folder,
  });
  // A second attempt skips what the first one finished.
  const finished = useMemo(() => new Set<string>(), [target, path]);
  const submit = async () => {
    await finishAll();
    const asFolder = path === '' || path.endsWith('/') ? path : `${path}/`;
    const [from, to] = renamed
      ? [renamed.key, folder + (renamed.isFolder ? asFolder : path)]
      : [folder, asFolder];
    if (
      target === bucket &&
      (from === to || entries.some(({ key, isFolder }) => isFolder && to.startsWith(key)))
    )
      throw new FieldError('path', p.buckets.intoItself);
    for await (const batch of expandFolders(bucket, entries))
      for (const { key } of batch.filter((entry) => !finished.has(entry.key))) {
        signal.throwIfAborted();
        await copyObject(
          { bucket, key },
          { bucket: target, key: to + key.slice(from.length) },
          mode !== 'copy',
        );
        finished.add(key);
        // A copy may land below a folder that is still being listed.
        if (target === bucket) finished.add(to + key.slice(from.length));
        advance(1);
      }
  };
  return (
    <FormDialog
      title={p.buckets.modes[mode]}
      kind="middle"
      submit={submit}
      errors={{ path: /exists/ }}
    >
      <Selected entries={entries} />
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
      {status}
    </FormDialog>
  );
}

export function DeleteBucket({ bucket }: { readonly bucket: string }) {
  const { signal, advance, status } = useBulkWork();
  const [{ name }, bind] = useFields({ name: '' });
  const { found: isEmpty } = useDebouncedRequest(
    bucket,
    async () =>
      (await listVersions(bucket, '', { after: undefined, limit: 1, order: undefined })).length +
        (await listUploads(bucket)).length ===
      0,
  );
  const submit = async () => {
    // Without the typed name no object is deleted, not even one that arrived a moment ago.
    if (isEmpty) await call(s3Path(bucket), { method: 'DELETE' });
    else if (name === bucket) await deleteBucket(bucket, signal, advance);
    else throw new FieldError('name', p.buckets.typeName(bucket));
    go('/buckets');
  };
  return (
    <FormDialog title={p.buckets.deleteBucket} kind="middle" isDangerous submit={submit}>
      <ResourceName of={bucket} icon="bucket" />
      {!isEmpty && (
        <>
          <p>
            {p.buckets.deleteBucketWhy} {w.irreversible}
          </p>
          <Field label={w.name} hint={p.buckets.typeName(bucket)} {...bind('name')} focus />
        </>
      )}
      {status}
    </FormDialog>
  );
}
