/** Monthly budgets of the project. */

import { type Budget, budgets, deleteBudget, setBudget, shareOf } from '../../api/usage/budgets.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { Meter, Section } from '../../components/layout.tsx';
import { nameColumn, Table } from '../../components/table.tsx';
import { money, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

const formatOf =
  ({ currency }: Budget) =>
  (value: number) =>
    money(value, currency || 'EUR');

export const Budgets = () => (
  <Section
    title={p.costs.budgets}
    actions={
      <Button icon="add" do={() => showDialog(<NewBudget />)}>
        {p.costs.setBudget}
      </Button>
    }
  >
    <Table
      rows={useCollection(budgets)}
      source={budgets}
      empty={['costs', p.costs.budgetHint]}
      columns={[
        nameColumn('costs'),
        {
          title: p.costs.spent,
          sort: shareOf,
          cell: (row) => (
            <Meter used={Number(row.spent)} max={Number(row.amount)} format={formatOf(row)} />
          ),
        },
        {
          title: p.costs.foreseen,
          kind: 'number',
          cell: (row) => formatOf(row)(Number(row.foreseen)),
        },
      ]}
      actions={(row) => [deleteAction(row, deleteBudget)]}
    />
  </Section>
);

function NewBudget() {
  const [{ name, amount }, bind] = useFields({ name: '', amount: '' });
  return (
    <FormDialog
      title={p.costs.setBudget}
      errors={{ name: nameErrors, amount: ['amount'] }}
      submit={() => setBudget(name.trim(), amount)}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field
        label={p.costs.most}
        hint={p.costs.budgetHint}
        type="number"
        min={0}
        step="any"
        {...bind('amount')}
        required
      />
    </FormDialog>
  );
}
