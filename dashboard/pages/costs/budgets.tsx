/** Monthly budgets of the project, and those of all projects. */

import { currentSession, isOperator } from '../../api/session.ts';
import { type Budget, budgets, deleteBudget, setBudget, shareOf } from '../../api/usage/budgets.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { DetailList, Meter, Section } from '../../components/layout.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { money, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

const formatOf =
  ({ currency }: Budget) =>
  (value: number) =>
    money(value, currency || 'EUR');

const scopeText = (isAll: boolean) =>
  isAll ? p.usage.everybody : (currentSession.value?.project?.name ?? '');

interface ScopeProps {
  /** The page shows the costs of all projects, which a new budget then counts. */
  readonly isAll: boolean;
}

export const Budgets = ({ isAll }: ScopeProps) => (
  <Section
    title={p.costs.budgets}
    actions={
      <Button icon="add" do={() => showDialog(<NewBudget isAll={isAll} />)}>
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
        isOperator() && textColumn<Budget>(w.project, (row) => scopeText(row.all_projects)),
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

function NewBudget({ isAll }: ScopeProps) {
  const [{ name, amount }, bind] = useFields({ name: '', amount: '' });
  return (
    <FormDialog
      title={p.costs.setBudget}
      errors={{ name: nameErrors, amount: ['amount'] }}
      submit={() => setBudget(name.trim(), amount, isAll)}
    >
      <DetailList of={{ [w.project]: scopeText(isAll) }} />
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
