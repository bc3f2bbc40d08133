/** Images, and uploading them. */

import { deleteImage, type Image, images, sendImage, setImagePublic } from '../../api/images.ts';
import { currentSession, isOperator } from '../../api/session.ts';
import { deleteAction } from '../../components/actions.tsx';
import type { Dropped } from '../../components/dropped.ts';
import { confirmAction } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import {
  nameColumn,
  numberColumn,
  statusColumn,
  Table,
  textColumn,
  timeColumn,
} from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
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
        textColumn(
          p.images.visibility,
          (row) => p.images.visibilities[row.visibility] ?? row.visibility,
        ),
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
          disabled: image.owner !== currentSession.value?.project?.id || image.protected,
        },
      ]}
    />
    <small>{p.images.formats}</small>
    <DropOverlay label={p.buckets.dropHere} take={take} />
  </Page>
);
