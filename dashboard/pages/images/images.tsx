/** Images, and uploading them. */

import { serversOfImage } from '../../api/compute.ts';
import {
  deleteImage,
  hasMembers,
  type Image,
  images,
  sendImage,
  setImagePublic,
} from '../../api/images.ts';
import { currentSession, isOperator } from '../../api/session.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Affected } from '../../components/affected.tsx';
import type { Dropped } from '../../components/dropped.ts';
import { confirmAction } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import {
  nameColumn,
  numberColumn,
  statusColumn,
  Table,
  timeColumn,
} from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { go } from '../../routes.ts';
import { DropOverlay, FileButton } from '../../transfers/pickers.tsx';
import { enqueue } from '../../transfers/queue.ts';

const take = (files: readonly Dropped[]) =>
  enqueue(
    files.map(({ file }) => ({
      name: file.name,
      bytes: file.size,
      run: (control) => sendImage(file, control),
    })),
  );

const isOwn = ({ owner }: Image) => owner === currentSession.value?.project?.id;

/** Each row costs a request. */
const sharingDelayMs = 10_000;

function Sharing({ id }: { readonly id: string }) {
  const [isShared, source] = useLoaded(id, () => hasMembers(id), sharingDelayMs);
  if (isShared === undefined) return source.problem.value ? w.unknown : null;
  return p.images.visibilities[isShared ? 'shared' : 'private'];
}

async function askToDelete(image: Image): Promise<void> {
  const names = (await serversOfImage(image.id)).map(displayName);
  if (names.length === 0) return void deleteAction(image, deleteImage).run();
  const warning = (
    <>
      <p>{p.images.inUse}</p>
      <Affected label={w.nav.servers} names={names} />
    </>
  );
  confirmAction(w.deleteNamed(displayName(image)), warning, () => deleteImage(image.id));
}

export const Images = () => (
  <Page
    title={w.nav.images}
    actions={<FileButton kind="main" label={p.images.upload} take={take} />}
  >
    <Table<Image>
      rows={useCollection(images)}
      source={images}
      hasFilter
      empty={['image', p.images.empty]}
      columns={[
        nameColumn('image'),
        statusColumn(p.imageStates),
        {
          title: p.images.visibility,
          sort: (row) => row.visibility,
          cell: (row) =>
            isOwn(row) && row.visibility === 'shared' ? (
              <Sharing id={row.id} />
            ) : (
              (p.images.visibilities[row.visibility] ?? row.visibility)
            ),
        },
        numberColumn(w.size, (row) => row.size, size),
        timeColumn(w.created, (row) => row.created_at),
      ]}
      actions={(image) => [
        {
          label: p.images.launch,
          icon: 'server',
          needs: 'servers',
          isInline: true,
          disabled: image.status !== 'active' || image.size === 0,
          run: () => go(`/servers?new&image=${image.id}`),
        },
        isOperator() && {
          label: image.visibility === 'public' ? p.images.makePrivate : p.images.makePublic,
          icon: image.visibility === 'public' ? 'lock' : 'public',
          isInline: true,
          run: () =>
            image.visibility === 'public'
              ? setImagePublic(image.id, false)
              : confirmAction(
                  `${p.images.makePublic} ${displayName(image)}`,
                  p.images.publishWhy,
                  () => setImagePublic(image.id, true),
                ),
        },
        {
          ...deleteAction(image, deleteImage),
          run: () => askToDelete(image),
          disabled: !isOwn(image) || image.protected,
        },
      ]}
    />
    <small>{p.images.formats}</small>
    <DropOverlay label={p.buckets.dropHere} take={take} />
  </Page>
);
