/** After how long things go from a container by themselves. */
import { useSignal } from '@preact/signals';
import {
  addRule,
  deleteRule,
  type Ending,
  endings,
  type Rule,
  rulesOf,
} from '../../api/buckets/lifecycle.ts';
import { Button } from '../../components/button.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';

const kinds = Object.keys(endings) as Ending[];

export function Rules({ container }: { readonly container: string }) {
  const own = useOwn(() => new Collection<Rule>(() => rulesOf(container)), container);
  const all = useCollection(own) ?? [];
  const prefix = useSignal('');
  const days = useSignal('30');
  const what = useSignal<Ending>('files');
  const add = async () => {
    await addRule(container, { prefix: prefix.value, what: what.value, days: Number(days.value) });
    await own.refresh();
  };
  return (
    <section class="below">
      <h3>{p.buckets.rules}</h3>
      <LoadProblem of={own} />
      <ul class="rows">
        {all.map((rule) => {
          const words = textOf(rule);
          return (
            <li key={rule.id}>
              <span>{words}</span>
              <Button
                label={p.access.delete(words)}
                do={() => deleteRule(container, rule.id).then(() => own.refresh())}
              >
                ✕
              </Button>
            </li>
          );
        })}
      </ul>
      <InlineForm
        at="above"
        button={p.buckets.addRule}
        do={add}
        disabled={!(Number(days.value) >= 1)}
      >
        <div class="field">
          <label for="what-ends">{p.buckets.whatEnds}</label>
          <select
            id="what-ends"
            value={what.value}
            onChange={({ currentTarget: { value } }) => {
              what.value = kinds.find((kind) => kind === value) ?? 'files';
            }}
          >
            {kinds.map((kind) => (
              <option key={kind} value={kind}>
                {p.buckets.endings[kind]}
              </option>
            ))}
          </select>
        </div>
        <Field
          label={p.buckets.days}
          type="number"
          min={1}
          value={days.value}
          set={(value) => (days.value = value)}
        />
        <Field
          label={p.buckets.prefix}
          value={prefix.value}
          set={(value) => (prefix.value = value)}
        />
      </InlineForm>
    </section>
  );
}

const textOf = ({ id, prefix, ends }: Rule): string =>
  ends.length === 0
    ? p.buckets.otherRule(id)
    : ends
        .map(({ what, days }) => p.buckets.rule(p.buckets.endings[what], days, prefix))
        .join(', ');
