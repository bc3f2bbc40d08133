/** What uses a bucket's space: its folders by size, with old versions apart. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type FolderUsage, measureFolders } from '../../api/buckets/restore.ts';
import { ResourceName } from '../../components/name.tsx';
import { numberColumn, Table } from '../../components/table.tsx';
import { textOf } from '../../components/toasts.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { withQuery } from '../../routes.ts';
import type { BucketProps } from './access.tsx';
import { FolderPath } from './objects.tsx';

interface Measured {
  readonly folders?: readonly FolderUsage[];
  readonly isComplete: boolean;
  readonly problem?: string;
}

const hrefOf = (prefix: string) => withQuery({ prefix: prefix || undefined });

export function SpaceTab({ bucket, folder }: BucketProps & { readonly folder: string }) {
  const measured = useSignal<Measured>({ isComplete: false });
  useEffect(() => {
    let isShown = true;
    const measure = async () => {
      for await (const sum of measureFolders(bucket, folder)) {
        if (!isShown) return;
        measured.value = sum;
      }
    };
    measure().catch((error: unknown) => {
      measured.value = { folders: [], isComplete: true, problem: textOf(error) };
    });
    return () => {
      isShown = false;
    };
  }, []);
  const { folders, isComplete, problem } = measured.value;
  const counted = folders?.reduce((sum, one) => sum + one.objects + one.versions, 0) ?? 0;
  if (problem !== undefined) return <p class="problem">{problem}</p>;
  return (
    <>
      <FolderPath bucket={bucket} folder={folder} hrefOf={hrefOf} />
      {!isComplete && <p role="status">{p.buckets.processed(integer(counted))}</p>}
      <Table<FolderUsage & { readonly id: string }>
        rows={folders?.map((one) => ({ ...one, id: one.folder }))}
        empty={['folder', p.buckets.nothing]}
        columns={[
          {
            title: w.folder,
            cell: (row) =>
              row.folder === folder ? (
                <ResourceName of={p.buckets.looseObjects} icon="file" />
              ) : (
                <ResourceName
                  of={row.folder.slice(folder.length)}
                  icon="folder"
                  href={hrefOf(row.folder)}
                />
              ),
          },
          numberColumn(w.size, (row) => row.bytes, size),
          numberColumn(w.objects, (row) => row.objects),
          numberColumn(p.buckets.oldSize, (row) => row.version_bytes, size),
          numberColumn(p.buckets.oldVersions, (row) => row.versions),
          numberColumn(p.buckets.uploadSize, (row) => row.upload_bytes ?? 0, size),
          numberColumn(p.buckets.savedSize, (row) => row.saved_bytes ?? 0, size),
        ]}
      />
    </>
  );
}
