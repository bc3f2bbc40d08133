/** The versioning status of a bucket, and the versions of its objects. */

import { setVersioning } from '../../api/buckets/buckets.ts';
import { deleteKey, downloadObject } from '../../api/buckets/objects.ts';
import { listVersions, restoreVersion, type Version } from '../../api/buckets/versions.ts';
import { Button } from '../../components/button.tsx';
import { Copyable } from '../../components/copy.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Filter } from '../../components/fields.tsx';
import { confirmedDelete } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { nameColumn, numberColumn, Table, timeColumn } from '../../components/table.tsx';
import { moment, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { queryParam } from '../../routes.ts';
import type { BucketProps } from './access.tsx';
import { DeleteVersions } from './bulk.tsx';
import { LastRestore, RestoreButtons } from './restore.tsx';

export function VersionsTab({ bucket, status }: BucketProps & { readonly status: string }) {
  const isEnabled = status === 'Enabled';
  return (
    <>
      <Card
        title={p.buckets.keep}
        hint={p.buckets.versioningHint}
        actions={
          <>
            <State
              word={p.buckets.statuses[status] ?? w.unknown}
              kind={isEnabled ? 'good' : 'off'}
            />
            <Button do={() => setVersioning(bucket, !isEnabled)}>
              {isEnabled ? p.stacks.actions.suspend : w.enable}
            </Button>
            {isEnabled && <RestoreButtons bucket={bucket} />}
          </>
        }
      />
      {isEnabled && <LastRestore bucket={bucket} />}
      {status !== 'Disabled' && <VersionTable bucket={bucket} prefix={queryParam('begins')} />}
    </>
  );
}

export function VersionTable({
  bucket,
  prefix,
  isOneKey = false,
}: {
  readonly bucket: string;
  readonly prefix: string;
  readonly isOneKey?: boolean;
}) {
  const paged = usePaged<Version>(prefix, async (page) =>
    (await listVersions(bucket, prefix, page)).filter(({ key }) => !isOneKey || key === prefix),
  );
  return (
    <Table<Version>
      {...paged}
      isDense
      empty={['history', p.buckets.noVersions]}
      {...(!isOneKey && {
        toolbar: <Filter label={p.buckets.findByPrefix} param="begins" />,
        isFiltered: prefix !== '',
        bulk: (versions, removed) => [
          {
            label: w.delete,
            icon: 'delete',
            isDangerous: true,
            run: () => showDialog(<DeleteVersions {...{ bucket, versions, removed }} />),
          },
        ],
      })}
      columns={[
        !isOneKey && nameColumn('file'),
        timeColumn(p.buckets.changed, (row) => row.modified, moment),
        !isOneKey && {
          title: p.buckets.versionId,
          cell: (row) => (
            <span class="version-id">
              <Copyable text={row.versionId} />
            </span>
          ),
        },
        {
          title: w.status,
          cell: ({ isDeleteMarker, isLatest }) =>
            isDeleteMarker ? (
              <State word={p.buckets.deleteMarker} kind="off" icon="delete" />
            ) : (
              isLatest && <State word={p.buckets.latest} kind="good" />
            ),
        },
        numberColumn(w.size, (row) => (row.isDeleteMarker ? null : row.bytes), size),
      ]}
      actions={(row) => [
        row.isDeleteMarker === row.isLatest && {
          label: w.putBack,
          icon: 'history',
          isInline: true,
          run: () => restoreVersion(bucket, row),
        },
        !row.isDeleteMarker && {
          label: p.buckets.saveIt,
          icon: 'download',
          needs: 'nothing',
          isInline: true,
          run: () => downloadObject(bucket, row.key, row.versionId),
        },
        confirmedDelete(row.key, p.buckets.deleteVersionWhy, () => deleteKey(bucket, row)),
      ]}
    />
  );
}
