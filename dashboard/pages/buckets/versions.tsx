/** What a file was before, and the way back to it. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import {
  bringBack,
  keepsVersions,
  keepVersions,
  type Version,
  versionsOf,
} from '../../api/buckets/versions.ts';
import { Button } from '../../components/button.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { report } from '../../components/toasts.tsx';
import { size, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, touchAll, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { save } from './save.ts';

/** Whether a container keeps them. */
export function KeepVersions({ container }: { readonly container: string }) {
  const isKept = useSignal<boolean | undefined>(undefined);
  const look = async () => {
    isKept.value = await keepsVersions(container);
  };
  useEffect(() => {
    look().catch(report);
  }, []);
  if (isKept.value === undefined) return null;
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isKept.value}
        onChange={(event) =>
          keepVersions(container, event.currentTarget.checked).then(look).catch(report)
        }
      />
      {p.buckets.keep}
    </label>
  );
}

interface VersionsProps {
  readonly container: string;
  readonly name: string;
}

export function Versions({ container, name }: VersionsProps) {
  const load = () => new Collection<Version>(() => versionsOf(container, name));
  const own = useOwn(load, `${container}/${name}`);
  const all = useCollection(own) ?? [];
  if (all.length < 2) return <LoadProblem of={own} />;
  return (
    <section class="below">
      <h3>{p.buckets.versions}</h3>
      <ul class="rows">
        {all.map(({ id, bytes, changed, isLatest }) => {
          const time = when(`${changed}Z`);
          return (
            <li key={id}>
              <span>
                {time} <small>{isLatest ? p.buckets.latest : size(bytes)}</small>
              </span>
              {!isLatest && (
                <span class="actions">
                  <Button label={p.buckets.saveFrom(time)} do={() => save(container, name, id)}>
                    ↓
                  </Button>
                  <Button
                    label={p.buckets.bringBackFrom(time)}
                    do={() => bringBack(container, name, id).then(touchAll)}
                  >
                    {p.buckets.bringBack}
                  </Button>
                </span>
              )}
            </li>
          );
        })}
      </ul>
    </section>
  );
}
