/** All stacks of the project. */
import { pathOf, stacks } from '../../api/stacks.ts';
import { Filter, matches } from '../../components/filter.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { go, place } from '../../routes.ts';
import { NewStack } from './new-stack.tsx';
import { StackState } from './stack-state.tsx';

export function Stacks() {
  const all = useCollection(stacks);
  const shown = all?.filter(({ name }) => matches(name)) ?? [];
  return (
    <>
      <div class="title">
        <h1>{p.stacks.title}</h1>
        <a class="button main" href="/stacks?new">
          {w.forms.stack}
        </a>
      </div>
      <LoadProblem of={stacks} />
      {all?.length === 0 && <p class="empty">{p.stacks.empty}</p>}
      <Filter of={all} />
      {all !== undefined && all.length > 0 && shown.length === 0 && (
        <p class="empty">{w.noMatch}</p>
      )}
      {shown.length > 0 && (
        <Table columns={[p.stacks.name, p.stacks.state, p.stacks.changed]}>
          {shown.slice(0, shownMax).map((stack) => (
            <tr key={stack.id}>
              <th scope="row">
                <a href={pathOf(stack)}>
                  <Name of={stack.name} />
                </a>
              </th>
              <td>
                <StackState status={stack.status} />
              </td>
              <td class="time">{when(stack.updated ?? stack.created)}</td>
            </tr>
          ))}
        </Table>
      )}
      <More of={shown} />
      {place.value.query.has('new') && <NewStack close={() => go('/stacks')} />}
    </>
  );
}
