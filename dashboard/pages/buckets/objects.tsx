/** The objects and folders below one prefix. */

import { Fragment } from 'preact';
import { downloadArchive } from '../../api/buckets/archive.ts';
import { listingMax, listObjects, type ObjectEntry } from '../../api/buckets/listing.ts';
import {
  createFolder,
  deleteObject,
  downloadObject,
  hasBadSegment,
} from '../../api/buckets/objects.ts';
import { discardUpload, uploadObject } from '../../api/buckets/uploads.ts';
import {
  type Action,
  ActionButtons,
  type ActionList,
  deleteAction,
} from '../../components/actions.tsx';
import { QueryDialog, showDialog } from '../../components/dialog.tsx';
import type { Dropped } from '../../components/dropped.ts';
import { FieldError, Filter } from '../../components/fields.tsx';
import { namingAction } from '../../components/form.tsx';
import { Icon, type IconName } from '../../components/icon.tsx';
import { Name, ResourceName } from '../../components/name.tsx';
import { numberColumn, Table, timeColumn } from '../../components/table.tsx';
import { finishAll } from '../../components/toasts.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { bucketHref, queryParam, withQuery } from '../../routes.ts';
import { DropOverlay, FileButton } from '../../transfers/pickers.tsx';
import { enqueue } from '../../transfers/queue.ts';
import type { FolderProps } from './bulk.tsx';
import { type CopyMode, CopyObjects, DeleteObjects } from './bulk.tsx';
import { ObjectDetails } from './object.tsx';

const typeIcons: readonly (readonly [RegExp, IconName])[] = [
  [/^image\//, 'picture'],
  [/^(video|audio)\//, 'video'],
  [/zip|tar|compress|zstd/, 'archive'],
  [/json|xml|script|html|css|yaml/, 'code'],
  [/^text\/|pdf/, 'text'],
];

const iconOf = ({ isFolder, type }: ObjectEntry): IconName =>
  isFolder ? 'folder' : (typeIcons.find(([pattern]) => pattern.test(type))?.[1] ?? 'file');

export function ObjectBrowser(props: FolderProps) {
  const { bucket, folder, isVersioned } = props;
  const prefix = folder + queryParam('begins');
  const { rows, source, paging } = usePaged<ObjectEntry>(
    prefix,
    ({ after, limit, order }) =>
      listObjects(bucket, {
        prefix,
        delimiter: '/',
        limit: String(limit),
        marker: after?.key ?? '',
        reverse: String(order?.isDescending === true),
      }),
    listingMax,
  );
  // An empty object named like its folder only marks that folder.
  const named = (entries: readonly ObjectEntry[]) =>
    entries
      .filter(({ key, bytes }) => key !== folder || bytes > 0)
      .map((entry) => ({ ...entry, name: entry.key.slice(folder.length) }));
  const take = async (files: readonly Dropped[]) => {
    // A pending deletion of the same key would otherwise remove the new object.
    await finishAll();
    enqueue(
      files.map(({ file, path }) => ({
        name: path,
        bytes: file.size,
        run: (control) => uploadObject({ bucket, key: folder + path }, file, control),
        discard: () => discardUpload({ bucket, key: folder + path }, file),
      })),
    );
  };
  const newFolder = async (typed: string) => {
    const name = typed.replace(/\/$/, '');
    if (hasBadSegment(name)) throw new FieldError('name', p.buckets.badFolder);
    await createFolder(bucket, `${folder}${name}/`);
  };
  const actionsFor = (
    entries: readonly (ObjectEntry & Named)[],
    removed?: () => void,
  ): ActionList => {
    const selection = { ...props, entries, removed };
    const relocate = (mode: CopyMode, icon: IconName): Action => ({
      label: p.buckets.modes[mode],
      icon,
      run: () => showDialog(<CopyObjects {...selection} mode={mode} />),
    });
    const object = entries.length === 1 && !entries[0]?.isFolder ? entries[0] : undefined;
    return [
      {
        label: p.buckets.saveIt,
        icon: 'download',
        needs: 'nothing',
        isInline: true,
        run: () =>
          object ? downloadObject(bucket, object.key) : downloadArchive(bucket, folder, entries),
      },
      entries.length === 1 && relocate('rename', 'edit'),
      relocate('copy', 'copy'),
      relocate('move', 'move'),
      object
        ? deleteAction(
            object,
            (_, keepalive) =>
              deleteObject(bucket, object, { isVersioned, keepalive }).finally(() =>
                source.refresh(),
              ),
            true,
          )
        : {
            label: w.delete,
            icon: 'delete',
            isInline: true,
            isDangerous: true,
            run: () => showDialog(<DeleteObjects {...selection} />),
          },
    ];
  };
  return (
    <div class="stack object-browser">
      <div class="title">
        <FolderPath {...props} hrefOf={(to) => bucketHref(bucket, to)} />
        <div class="actions">
          <FileButton kind="main" label={p.buckets.upload} take={take} />
          <FileButton label={p.buckets.uploadFolder} take={take} isFolder />
          <ActionButtons of={[namingAction(p.buckets.createFolder, 'new-folder', '', newFolder)]} />
        </div>
      </div>
      <Table<ObjectEntry & Named>
        rows={rows && named(rows)}
        source={source}
        paging={{ ...paging, loadAll: () => paging.loadAll().then(named) }}
        toolbar={<Filter label={p.buckets.findByPrefix} param="begins" />}
        isFiltered={prefix !== folder}
        empty={['upload', p.buckets.nothing]}
        isPinned={(row) => row.isFolder}
        bulk={actionsFor}
        actions={(row) => actionsFor([row])}
        columns={[
          {
            title: w.name,
            sortKey: 'name',
            cell: (row) => (
              <ResourceName
                of={row.name || row.key}
                icon={iconOf(row)}
                href={row.isFolder ? bucketHref(bucket, row.key) : withQuery({ file: row.name })}
              />
            ),
          },
          {
            title: w.type,
            sort: (row) => row.type,
            cell: (row) => (
              <span class="muted type">
                <Name of={row.isFolder ? w.folder : row.type} />
              </span>
            ),
          },
          numberColumn(w.size, (row) => (row.isFolder ? null : row.bytes), size),
          timeColumn(p.buckets.changed, (row) => row.modified),
        ]}
      />
      <DropOverlay label={p.buckets.dropHere} take={take} />
      <QueryDialog param="file">
        <ObjectDetails
          key={queryParam('file')}
          object={{ bucket, key: folder + queryParam('file') }}
          isVersioned={isVersioned}
        />
      </QueryDialog>
    </div>
  );
}

interface FolderPathProps extends Omit<FolderProps, 'isVersioned'> {
  readonly hrefOf: (folder: string) => string;
}

export function FolderPath({ bucket, folder, hrefOf }: FolderPathProps) {
  const segments = folder.split('/').slice(0, -1);
  return (
    <div class="breadcrumbs">
      <ResourceName of={`s3://${bucket}`} icon="bucket" href={hrefOf('')} />
      {segments.map((name, at) => (
        <Fragment key={at}>
          <Icon name="next" />
          <a href={hrefOf(`${segments.slice(0, at + 1).join('/')}/`)}>
            <Name of={name || '""'} />
          </a>
        </Fragment>
      ))}
    </div>
  );
}
