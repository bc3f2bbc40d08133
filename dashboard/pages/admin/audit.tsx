/** Who has changed what, the latest first. */
import { type AuditRecord, auditRecords, shownMax } from '../../api/audit.ts';
import { people } from '../../api/identity.ts';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { Table } from '../../components/table.tsx';
import { w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { place, replace } from '../../routes.ts';

export function Audit() {
  const users = useCollection(people) ?? [];
  const { query } = place.value;
  const user = query.get('user') ?? '';
  const onlyFailed = query.has('failed');
  const own = useOwn(() => auditRecords({ user, onlyFailed }), `${user} ${onlyFailed}`);
  const all = useCollection(own);
  const narrow = (wanted: { readonly user: string; readonly failed: boolean }) => {
    const next = new URLSearchParams(wanted.user === '' ? {} : { user: wanted.user });
    if (wanted.failed) next.set('failed', '');
    replace(`/audit?${next}`);
  };
  return (
    <>
      <div class="title">
        <h1>{p.cloud.audit}</h1>
      </div>
      <LoadProblem of={own} />
      <form class="inline above" onSubmit={(event) => event.preventDefault()}>
        <select
          aria-label={p.cloud.who}
          value={user}
          onChange={(event) => narrow({ user: event.currentTarget.value, failed: onlyFailed })}
        >
          <option value="">{p.cloud.everybody}</option>
          {users.map(({ id, name }) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
        </select>
        <label class="check">
          <input
            type="checkbox"
            checked={onlyFailed}
            onChange={(event) => narrow({ user, failed: event.currentTarget.checked })}
          />
          {p.cloud.onlyRefused}
        </label>
      </form>
      {all !== undefined && (
        <Table columns={[w.activity.begun, p.cloud.who, w.activity.what, w.activity.state]}>
          {all.map((deed) => (
            <Row
              key={deed.id}
              deed={deed}
              who={users.find(({ id }) => id === deed.user_id)?.name}
            />
          ))}
        </Table>
      )}
      {all !== undefined && all.length >= shownMax && <p>{w.activity.last(shownMax)}</p>}
    </>
  );
}

const firstRefusal = 400;

function Row({ deed, who }: { readonly deed: AuditRecord; readonly who: string | undefined }) {
  const { at, action, service, path, status, address, request_id: request } = deed;
  const isRefused = status >= firstRefusal;
  const word = isRefused ? p.cloud.refused(status) : p.cloud.granted;
  return (
    <tr>
      <td class="time">{when(at)}</td>
      <td>
        <Name of={who ?? deed.user_id ?? p.cloud.nobody} /> <small class="number">{address}</small>
      </td>
      <td title={path}>
        {service}: {action} <small class="number">{request}</small>
      </td>
      <td>
        <State word={word} kind={isRefused ? 'bad' : 'good'} />
      </td>
    </tr>
  );
}
