/** One server: how it is, and everything that is done with it. */
import { useEffect } from 'preact/hooks';
import { findServer, type Server } from '../../api/compute.ts';
import { lazy } from '../../components/lazy.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { brief, gib, w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useOwn } from '../../live/use-own.ts';
import { go, place } from '../../routes.ts';
import { Actions } from './actions.tsx';
import { Addresses } from './address-section.tsx';
import { CreateAgain, whyFailed } from './failure.tsx';
import { ServerLog } from './server-log.tsx';
import { ServerState } from './server-state.tsx';
import { Snapshots } from './snapshots.tsx';
import { ServerVolumes } from './volumes.tsx';

const Load = lazy(async () => (await import('./metrics.tsx')).ServerMetrics);
const ServerConsole = lazy(async () => (await import('./console.tsx')).ServerConsole);

export function ServerPage({ id }: { readonly id: string }) {
  const found = useOwn(() => new Collection<Server>(async () => [await findServer(id)]), id);
  const server = useCollection(found)?.[0];
  useEffect(() => {
    if (server !== undefined) document.title = `${server.name} · ${w.product}`;
    return () => {
      document.title = w.product;
    };
  }, [server?.name]);
  const isGone = found.problem.value?.status === 404 || isDeleting(id);
  if (isGone)
    return (
      <p class="empty">
        {p.server.notThere} <a href="/servers">{p.servers.title}</a>
      </p>
    );
  if (server === undefined) return <LoadProblem of={found} />;
  const { flavor, fault, key_name, created } = server;
  return (
    <>
      <p class="path">
        <a href="/servers">{p.servers.title}</a>
      </p>
      <div class="title">
        <h1 title={server.name}>
          <bdi>{server.name}</bdi>
        </h1>
        <ServerState server={server} />
      </div>
      <LoadProblem of={found} />
      {fault !== undefined && server.status === 'ERROR' && (
        <p class="problem" role="alert">
          {brief(server.name)} {whyFailed(server)} <CreateAgain server={server} />
        </p>
      )}
      <Actions server={server} />
      {place.value.query.has('console') && (
        <ServerConsole id={id} status={server.status} close={() => go(`/servers/${id}`)} />
      )}
      <dl class="facts">
        <dt>{p.servers.size}</dt>
        <dd>
          <Name of={flavor.original_name} />{' '}
          <small>{p.servers.sizeOf(flavor.vcpus, gib(flavor.ram), flavor.disk)}</small>
        </dd>
        <dt>{p.server.key}</dt>
        <dd>{key_name ?? p.servers.noKey}</dd>
        <dt>{p.server.created}</dt>
        <dd>{when(created)}</dd>
      </dl>
      <div class="sections">
        <Addresses server={server} />
        <ServerVolumes server={server} />
        <Snapshots server={server} />
        <Load id={id} />
        <ServerLog id={id} status={server.status} />
      </div>
    </>
  );
}
