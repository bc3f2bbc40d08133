/** All secrets of the project. What they hold is shown by the page of each. */
import { useEffect } from 'preact/hooks';
import { deleteSecret, narrowSecrets, type Secret, secrets, shownMax } from '../../api/secrets.ts';
import { Button } from '../../components/button.tsx';
import { Filter } from '../../components/filter.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';
import { go, place } from '../../routes.ts';
import { NewSecret } from './new-secret.tsx';
import { OneSecret } from './one-secret.tsx';

export function Secrets({ id }: { readonly id: string | undefined }) {
  const shown = useCollection(secrets)?.filter((secret) => !isDeleting(secret.id));
  const name = place.value.query.get('name') ?? '';
  useEffect(() => narrowSecrets(name), [name]);
  useEffect(() => () => narrowSecrets(''), []);
  return (
    <>
      <div class="title">
        <h1>{p.secrets.title}</h1>
        <a class="button main" href="/secrets?new">
          {w.forms.secret}
        </a>
      </div>
      <LoadProblem of={secrets} />
      <Filter of={shown} />
      {shown?.length === 0 && <p class="empty">{name === '' ? p.secrets.empty : w.noMatch}</p>}
      {shown !== undefined && shown.length > 0 && (
        <Table columns={[p.secrets.name, p.secrets.kind, p.secrets.stored, p.secrets.ends, '']}>
          {shown.map((secret) => (
            <Row key={secret.id} secret={secret} />
          ))}
        </Table>
      )}
      {(shown?.length ?? 0) >= shownMax && <p>{p.servers.first(shownMax)}</p>}
      {place.value.query.has('new') && <NewSecret close={() => go('/secrets')} />}
      {id !== undefined && <OneSecret key={id} id={id} close={() => go('/secrets')} />}
    </>
  );
}

function Row({ secret }: { readonly secret: Secret }) {
  const { id, name, type, created, ends, users } = secret;
  return (
    <tr>
      <th scope="row">
        <a href={`/secrets/${id}`}>
          <Name of={name || id} />
        </a>
      </th>
      <td>{p.secrets.kinds[type] ?? type}</td>
      <td class="time">{when(created)}</td>
      <td class="time" {...(ends === null ? {} : { 'data-label': p.secrets.ends })}>
        {ends !== null && when(ends)}
      </td>
      <td class="does">
        {users.length > 0 ? (
          <small>{p.secrets.inUse}</small>
        ) : (
          <Button
            label={p.secrets.delete(name || id)}
            do={() => deleteLater({ id, name }, (isClosing) => deleteSecret(id, isClosing))}
          >
            ✕
          </Button>
        )}
      </td>
    </tr>
  );
}
