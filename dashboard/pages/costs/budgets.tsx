/** What the project means to spend in a month: whoever is near the end of it is warned. */
import { useSignal } from '@preact/signals';
import { type Budget, budgets, deleteBudget, setBudget, shareOf } from '../../api/usage/budgets.ts';
import { Button } from '../../components/button.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { money } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';

export function Budgets() {
  const shown = useCollection(budgets)?.filter(({ id }) => !isDeleting(id));
  const name = useSignal('');
  const amount = useSignal('');
  const set = async () => {
    await setBudget(name.value.trim(), amount.value);
    name.value = '';
    amount.value = '';
  };
  return (
    <>
      <h2 class="below">{p.costs.budgets}</h2>
      <LoadProblem of={budgets} />
      {shown !== undefined && shown.length > 0 && (
        <Table columns={[p.costs.name, p.costs.spent, p.costs.foreseen, '']}>
          {shown.map((budget) => (
            <Row key={budget.id} budget={budget} />
          ))}
        </Table>
      )}
      <InlineForm
        button={p.costs.setBudget}
        do={set}
        disabled={name.value.trim() === '' || !(Number(amount.value) > 0)}
      >
        <Field label={p.costs.name} value={name.value} set={(value) => (name.value = value)} />
        <Field
          label={p.costs.most}
          value={amount.value}
          set={(value) => (amount.value = value)}
          type="number"
          min={0}
        />
      </InlineForm>
      <p>{p.costs.budgetHint}</p>
    </>
  );
}

function Row({ budget }: { readonly budget: Budget }) {
  const { id, name, amount, currency, spent, foreseen } = budget;
  const text = (value: string) => money(Number(value), currency || 'EUR');
  return (
    <tr>
      <th scope="row">
        <Name of={name} />
      </th>
      <td data-label={p.costs.spent}>
        <progress max={1} value={Math.min(1, shareOf(budget))} aria-label={name} />{' '}
        {p.costs.of(text(spent), text(amount))}
      </td>
      <td class="number" data-label={p.costs.foreseen}>
        {text(foreseen)}
      </td>
      <td class="does">
        <Button
          label={p.costs.deleteBudget(name)}
          do={() => deleteLater({ id, name }, (isClosing) => deleteBudget(id, isClosing))}
        >
          ✕
        </Button>
      </td>
    </tr>
  );
}
