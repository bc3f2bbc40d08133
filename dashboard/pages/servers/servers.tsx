/** All servers of the project. */
import { useSignal } from '@preact/signals';
import {
  deletedServers,
  narrowServers,
  type Server,
  servers,
  settleDeleted,
  shownMax,
} from '../../api/compute.ts';
import { Deleted } from '../../components/deleted.tsx';
import { Field } from '../../components/form.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { go, place } from '../../routes.ts';
import { addressesOf } from './addresses.ts';
import { NewServer } from './new-server.tsx';
import { ServerState } from './server-state.tsx';

export function ServerList() {
  const all = useCollection(servers);
  const filter = useSignal('');
  const shown = all?.filter(({ id }) => !isDeleting(id));
  const narrow = (name: string) => {
    filter.value = name;
    narrowServers(name);
  };
  const isEmpty = shown?.length === 0;
  return (
    <>
      <div class="title">
        <h1>{p.servers.title}</h1>
        <a class="button main" href="/servers?new">
          {w.forms.server}
        </a>
      </div>
      <LoadProblem of={servers} />
      {(!isEmpty || filter.value !== '') && shown !== undefined && (
        <Field label={w.filter} type="search" value={filter.value} set={narrow} />
      )}
      {isEmpty && <p class="empty">{filter.value === '' ? p.servers.empty : p.servers.noMatch}</p>}
      {shown !== undefined && !isEmpty && <Table shown={shown} />}
      {all !== undefined && all.length >= shownMax && <p>{p.servers.first(shownMax)}</p>}
      <Deleted of={deletedServers} settle={settleDeleted} />
      {place.value.query.has('new') && <NewServer close={() => go('/servers')} />}
    </>
  );
}

function Table({ shown }: { readonly shown: readonly Server[] }) {
  return (
    <table class="things">
      <thead>
        <tr>
          <th scope="col">{p.servers.name}</th>
          <th scope="col">{p.servers.state}</th>
          <th scope="col">{p.servers.address}</th>
          <th scope="col">{p.servers.size}</th>
        </tr>
      </thead>
      <tbody>
        {shown.map((server) => (
          <tr key={server.id}>
            <th scope="row">
              <a href={`/servers/${server.id}`}>
                <Name of={server.name} />
              </a>
            </th>
            <td>
              <ServerState server={server} />
            </td>
            <td class="number">{addressesOf(server)[0]}</td>
            <td>
              <Name of={server.flavor.original_name} />{' '}
              <small>
                {p.servers.sizeOf(server.flavor.vcpus, gib(server.flavor.ram), server.flavor.disk)}
              </small>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
