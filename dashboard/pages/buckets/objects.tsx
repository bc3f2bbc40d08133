/** What lies in a container, in folders as people know them. */
import { useSignal } from '@preact/signals';
import {
  containers,
  deleteFolder,
  deleteObject,
  type Entry,
  entriesIn,
  sendObject,
  shownMax,
} from '../../api/buckets/objects.ts';
import { keepsVersions } from '../../api/buckets/versions.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Uploads } from '../../components/uploads.tsx';
import { size, w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';
import { useOwn } from '../../live/use-own.ts';
import { go, place, replace } from '../../routes.ts';
import { ContainerSettings } from './container-settings.tsx';
import { FileDetails, type FilePlace } from './object.tsx';
import { Remains } from './remains.tsx';
import { save } from './save.ts';
import { KeepVersions } from './versions.tsx';

interface FilesProps {
  readonly container: string;
  readonly folders: readonly string[];
}

export function Files({ container, folders }: FilesProps) {
  const folder = folders.map((name) => `${name}/`).join('');
  const here = `${container}/${folder}`;
  const begins = place.value.query.get('begins') ?? '';
  const own = useOwn(
    () => new Collection<Entry>(() => entriesIn(container, folder, begins)),
    `${here} ${begins}`,
  );
  const all = useCollection(own);
  const isLong = (all?.length ?? 0) >= shownMax;
  const shown = all?.filter(({ id }) => !isDeleting(`${container}/${id}`));
  const file = place.value.query.get('file');
  const opened = shown?.find(({ id }) => id === folder + file);
  return (
    <>
      <p class="path">
        <a href="/buckets">{p.buckets.title}</a>
        {[container, ...folders].map((name, at, path) => (
          <span key={at}>
            {' '}
            /{' '}
            {at === path.length - 1 ? (
              <Name of={name} />
            ) : (
              <a href={linkTo(path.slice(0, at + 1))}>
                <Name of={name} />
              </a>
            )}
          </span>
        ))}
      </p>
      <div class="title">
        <h1>
          <bdi>{folders.at(-1) ?? container}</bdi>
        </h1>
        <KeepVersions key={container} container={container} />
        <a class="button" href="?settings">
          {p.buckets.settings}
        </a>
      </div>
      <LoadProblem of={own} />
      <Uploads
        label={p.buckets.drop}
        folders={p.buckets.dropFolder}
        send={async ({ file, path }, progress) => {
          await sendObject(container, folder + path, file, progress);
          own.touch();
          containers.touch();
        }}
      />
      {(isLong || begins !== '') && (
        <Field
          label={p.buckets.prefix}
          type="search"
          value={begins}
          set={(text) =>
            replace(text === '' ? location.pathname : `?${new URLSearchParams({ begins: text })}`)
          }
        />
      )}
      {shown?.length === 0 && <p class="empty">{begins === '' ? p.buckets.nothing : w.noMatch}</p>}
      {shown !== undefined && shown.length > 0 && (
        <table class="things">
          <thead>
            <tr>
              <th scope="col">{p.buckets.name}</th>
              <th scope="col">{p.buckets.bytes}</th>
              <th scope="col">{p.buckets.changed}</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {shown.map((entry) => (
              <Row key={entry.id} {...{ container, folder, entry, own }} />
            ))}
          </tbody>
        </table>
      )}
      <Remains key={here} container={container} folder={folder} />
      {place.value.query.has('settings') && (
        <ContainerSettings
          container={container}
          close={() => go(linkTo([container, ...folders]))}
        />
      )}
      {opened !== undefined && (
        <FileDetails
          {...{ container, folder, entry: opened }}
          close={() => go(linkTo([container, ...folders]))}
        />
      )}
      {isLong && <p>{p.buckets.first(shownMax)}</p>}
    </>
  );
}

const linkTo = (path: readonly string[]): string =>
  `/buckets/${path.map(encodeURIComponent).join('/')}`;

interface RowProps extends FilePlace {
  readonly own: Collection<Entry>;
}

function Row({ own, ...place }: RowProps) {
  const { container, folder, entry } = place;
  const { id, isFolder, bytes, changed } = entry;
  const name = id.slice(folder.length);
  const isAsked = useSignal(false);
  if (isFolder)
    return (
      <tr>
        <th scope="row">
          <a href={linkTo([container, ...id.split('/').slice(0, -1)])}>
            <Name of={name} />
          </a>
        </th>
        <td />
        <td />
        <td class="does">
          <Button label={p.buckets.remove(name)} do={() => (isAsked.value = true)}>
            ✕
          </Button>
          {isAsked.value && (
            <Dialog
              title={p.buckets.remove(name)}
              kind="middle"
              close={() => (isAsked.value = false)}
            >
              <p>{p.buckets.folderWhy}</p>
              <Button
                kind="danger"
                do={() => deleteFolder(container, id).then(() => own.refresh())}
              >
                {p.buckets.remove(name)}
              </Button>
            </Dialog>
          )}
        </td>
      </tr>
    );
  return (
    <tr>
      <th scope="row">
        <a href={`?${new URLSearchParams({ file: name })}`}>
          <Name of={name} />
        </a>
      </th>
      <td class="number">{size(bytes)}</td>
      <td class="time">{when(`${changed}Z`)}</td>
      <td class="does">
        <span class="actions">
          <Button label={p.buckets.save(name)} do={() => save(container, id)}>
            ↓
          </Button>
          <Button label={p.buckets.remove(name)} do={() => remove(place, own)}>
            ✕
          </Button>
        </span>
      </td>
    </tr>
  );
}

async function remove(
  { container, folder, entry }: FilePlace,
  own: Collection<Entry>,
): Promise<void> {
  // Asked before, as there is no time for it when the page is closed.
  const isKept = await keepsVersions(container);
  const name = entry.id.slice(folder.length);
  deleteLater({ id: `${container}/${entry.id}`, name, isReused: true }, async (isClosing) => {
    await deleteObject(container, entry, { keepalive: isClosing, keepsVersions: isKept });
    await own.refresh();
    containers.touch();
  });
}
