/** The project's stacks. */

import { pathOf, type Stack, stacks } from '../../api/stacks.ts';
import { Page } from '../../components/layout.tsx';
import { nameColumn, Table, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { NewStack } from './new-stack.tsx';
import { stackActions } from './stack-actions.tsx';
import { StackState } from './stack-state.tsx';

export const Stacks = () => (
  <Page title={w.nav.stacks} create={{ label: w.forms.stack, form: <NewStack /> }}>
    <Table<Stack>
      rows={useCollection(stacks)}
      source={stacks}
      hasFilter
      empty={['stack', p.stacks.empty]}
      actions={stackActions}
      columns={[
        nameColumn<Stack>('stack', pathOf),
        {
          title: w.status,
          sort: (row) => row.status,
          cell: (row) => <StackState status={row.status} />,
        },
        timeColumn(p.buckets.changed, (row) => row.updated ?? row.created),
      ]}
    />
  </Page>
);
