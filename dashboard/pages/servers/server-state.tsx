/** The status badge of a server, a link to it, and the summary of its flavor. */

import { deletedServers, type Flavor, type Server, servers } from '../../api/compute.ts';
import { Name } from '../../components/name.tsx';
import { kindOf, State } from '../../components/state.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

export function ServerState({ server }: { readonly server: Server }) {
  const { status } = server;
  const word = p.states[status] ?? status.toLowerCase();
  const kind = kindOf(status);
  if (server['OS-EXT-STS:task_state'] === null)
    return <State word={word} kind={kind ?? 'working'} />;
  return <State word={kind === undefined ? word : `${word}, ${w.busy}`} />;
}

/** Links to a server, which may be soft-deleted and still have its volumes and addresses. */
export function ServerLink({ id }: { readonly id: string | undefined }) {
  const server = useCollection(servers)?.find((one) => one.id === id);
  const deleted = useCollection(deletedServers)?.find((one) => one.id === id);
  if (deleted)
    return (
      <a href={`/servers/${id}`}>
        <Name of={p.servers.deleted(deleted.name)} />
      </a>
    );
  if (server)
    return (
      <a href={`/servers/${id}`}>
        <Name of={server.name} />
      </a>
    );
  return id ? <Name of={id} /> : null;
}

export const flavorText = ({ vcpus, ram, disk }: Omit<Flavor, 'id' | 'name'>): string =>
  p.servers.sizeOf(vcpus, gib(ram), disk);
