/** What goes on in the project, and what became of it. */
import { useEffect } from 'preact/hooks';
import {
  cancelOperation,
  isUnderWay,
  narrowOperations,
  type Operation,
  operations,
  shownMax,
} from '../../api/operations.ts';
import { Button } from '../../components/button.tsx';
import { Field } from '../../components/form.tsx';
import { OperationName, OperationState } from '../../components/operation.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w, when } from '../../i18n/index.ts';
import { useCollection } from '../../live/collection.ts';
import { place, replace } from '../../routes.ts';

export function Activity() {
  const all = useCollection(operations);
  const request = place.value.query.get('request') ?? '';
  useEffect(() => narrowOperations(request), [request]);
  const narrow = (value: string) =>
    replace(value === '' ? '/activity' : `/activity?${new URLSearchParams({ request: value })}`);
  return (
    <>
      <div class="title">
        <h1>{w.activity.title}</h1>
      </div>
      <LoadProblem of={operations} />
      <Field label={w.activity.find} type="search" value={request} set={narrow} />
      {all?.length === 0 && <p class="empty">{w.activity.empty}</p>}
      {all !== undefined && all.length > 0 && (
        <table class="things">
          <thead>
            <tr>
              <th scope="col">{w.activity.what}</th>
              <th scope="col">{w.activity.state}</th>
              <th scope="col">{w.activity.begun}</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {all.map((operation) => (
              <Row key={operation.id} operation={operation} />
            ))}
          </tbody>
        </table>
      )}
      {all !== undefined && all.length >= shownMax && <p>{w.activity.last(shownMax)}</p>}
    </>
  );
}

function Row({ operation }: { readonly operation: Operation }) {
  const { id, error, created_at, request_id } = operation;
  return (
    <tr>
      <th scope="row">
        <OperationName of={operation} /> <small>{request_id}</small>
      </th>
      <td>
        <OperationState of={operation} />
        {error !== null && <p class="problem">{error.message}</p>}
      </td>
      <td class="time">{when(created_at)}</td>
      <td>{isUnderWay(operation) && <Button do={() => cancelOperation(id)}>{w.cancel}</Button>}</td>
    </tr>
  );
}
