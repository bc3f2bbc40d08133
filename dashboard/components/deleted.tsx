/** Things that were deleted, and can still be put back. */

import { w } from '../i18n/index.ts';
import { type Collection, type Named, useCollection } from '../live/collection.ts';
import { Button } from './button.tsx';
import { Name } from './name.tsx';

interface DeletedProps {
  readonly of: Collection<Named>;
  /** What it means that they are still there. */
  readonly why?: string;
  /** Puts it back, or else deletes it for good. */
  readonly settle: (id: string, isWanted: boolean) => Promise<void>;
}

export function Deleted({ of, why = w.deletedWhy, settle }: DeletedProps) {
  const all = useCollection(of) ?? [];
  if (all.length === 0) return null;
  return (
    <details class="below">
      <summary>{w.recentlyDeleted(all.length)}</summary>
      <small>{why}</small>
      <ul class="rows">
        {all.map(({ id, name }) => (
          <li key={id}>
            <Name of={name || id} />
            <span class="actions">
              <Button label={w.putBackIt(name || id)} do={() => settle(id, true)}>
                {w.putBack}
              </Button>
              <Button label={w.deleteForGood(name || id)} do={() => settle(id, false)}>
                ✕
              </Button>
            </span>
          </li>
        ))}
      </ul>
    </details>
  );
}
