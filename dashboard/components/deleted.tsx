/** Soft-deleted resources, which can still be restored. */

import { w } from '../i18n/index.ts';
import { type Collection, type Named, useCollection } from '../live/collection.ts';
import type { ActionList } from './actions.tsx';
import { confirmedDelete } from './form.tsx';
import type { IconName } from './icon.tsx';
import { Section } from './layout.tsx';
import { displayName } from './name.tsx';
import { nameColumn, Table } from './table.tsx';

interface DeletedProps {
  readonly of: Collection<Named>;
  readonly icon: IconName;
  readonly page?: (resource: Named) => string;
  readonly settle: (id: string, restore: boolean) => Promise<void>;
}

export const deletedActions = (row: Named, settle: DeletedProps['settle']): ActionList => [
  { label: w.putBack, icon: 'history', isInline: true, run: () => settle(row.id, true) },
  confirmedDelete(displayName(row), w.irreversible, () => settle(row.id, false)),
];

export function Deleted({ of, icon, settle, page }: DeletedProps) {
  const rows = useCollection(of) ?? [];
  if (rows.length === 0) return null;
  return (
    <Section title={w.recentlyDeleted(rows.length)} hint={w.deletedWhy}>
      <Table
        rows={rows}
        columns={[nameColumn(icon, page)]}
        actions={(row) => deletedActions(row, settle)}
      />
    </Section>
  );
}
