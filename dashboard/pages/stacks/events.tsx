/** What has happened to a stack, the latest first. */
import { eventsMax, eventsOf, type StackRef } from '../../api/stacks.ts';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { StackState } from './stack-state.tsx';

export function Events({ of }: { readonly of: StackRef }) {
  const own = useOwn(() => new Collection(() => eventsOf(of)), of.id);
  const all = useCollection(own) ?? [];
  return (
    <section class="wide">
      <h2>{p.stacks.events}</h2>
      <LoadProblem of={own} />
      <Table columns={[w.activity.begun, w.activity.what, w.activity.state]}>
        {all.map((event) => (
          <tr key={event.id}>
            <td class="time">{moment(event.event_time)}</td>
            <th scope="row">
              <Name of={event.resource_name} />
            </th>
            <td>
              <StackState status={event.resource_status} />{' '}
              {event.resource_status.endsWith('FAILED') && (
                <small>{event.resource_status_reason}</small>
              )}
            </td>
          </tr>
        ))}
      </Table>
      {all.length >= eventsMax && <p>{w.activity.last(eventsMax)}</p>}
    </section>
  );
}
