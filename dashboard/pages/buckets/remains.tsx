/** What is still there of files that were deleted, and of uploads that were broken off. */
import { deleteLeftover, type Leftover, leftoversOf } from '../../api/buckets/leftovers.ts';
import { bringBack, deletedIn, deleteVersions, keepsVersions } from '../../api/buckets/versions.ts';
import { Button } from '../../components/button.tsx';
import { Deleted } from '../../components/deleted.tsx';
import { Name } from '../../components/name.tsx';
import { p } from '../../i18n/pages.ts';
import { Collection, touchAll, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';

interface RemainsProps {
  readonly container: string;
  readonly folder: string;
}

export function Remains({ container, folder }: RemainsProps) {
  const gone = useOwn(
    () =>
      new Collection(async () =>
        (await keepsVersions(container)) ? deletedIn(container, folder) : [],
      ),
    `${container}/${folder}`,
  );
  const settle = async (name: string, isWanted: boolean) => {
    const last = gone.items.value?.find(({ id }) => id === name)?.last ?? '';
    await (isWanted ? bringBack(container, name, last) : deleteVersions(container, name));
    touchAll();
  };
  return (
    <>
      <Deleted of={gone} why={p.buckets.deletedWhy} settle={settle} />
      {folder === '' && <Leftovers container={container} />}
    </>
  );
}

function Leftovers({ container }: { readonly container: string }) {
  const own = useOwn(() => new Collection<Leftover>(() => leftoversOf(container)), container);
  const all = useCollection(own) ?? [];
  if (all.length === 0) return null;
  return (
    <details class="below">
      <summary>{p.buckets.brokenOff(all.length)}</summary>
      <small>{p.buckets.brokenOffWhy}</small>
      <ul class="rows">
        {all.map((one) => (
          <li key={one.id}>
            <Name of={one.name} />
            <Button
              label={p.buckets.forget(one.name)}
              do={() => deleteLeftover(container, one).then(() => own.refresh())}
            >
              ✕
            </Button>
          </li>
        ))}
      </ul>
    </details>
  );
}
