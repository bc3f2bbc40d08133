/** The page of one server. */

import { useEffect } from 'preact/hooks';
import { findServer, runServerAction, type Server } from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { finishServers } from '../../api/server-access.ts';
import { may } from '../../api/session.ts';
import { PageActions } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Card, DetailList, isMissing, Page, PendingPage } from '../../components/layout.tsx';
import { lazy } from '../../components/lazy.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { formatDateTime, inlineName, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { currentLocation, go, replace } from '../../routes.ts';
import { serverActions } from './actions.tsx';
import { Addresses } from './address-section.tsx';
import { CreateAgain, whyFailed } from './failure.tsx';
import { Login } from './login.tsx';
import { can, isLockedOut } from './server-kinds.ts';
import { ServerLog } from './server-log.tsx';
import { flavorText, ServerState } from './server-state.tsx';
import { Snapshots } from './snapshots.tsx';
import { ServerVolumes } from './volumes.tsx';

const ServerMetrics = lazy(async () => (await import('./metrics.tsx')).ServerMetrics);
const ServerConsole = lazy(async () => (await import('./console.tsx')).ServerConsole);

export function ServerPage({ id }: { readonly id: string }) {
  const [server, source] = useLoaded(id, () => findServer(id));
  const parent = [w.nav.servers, '/servers'] as const;
  useEffect(() => {
    if (isDeleting(id)) replace('/servers');
  }, [isDeleting(id)]);
  useEffect(() => server && finishServers([server]), [server]);
  if (server === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  const { status } = server;
  const until = server['pileus:restorable_until'];
  return (
    <Page
      title={server.name}
      parents={[parent]}
      status={<ServerState server={server} />}
      actions={<PageActions name={server.name} of={serverActions(server)} />}
    >
      <LoadProblem of={source} />
      {status === 'SOFT_DELETED' ? (
        <>
          {until && <p class="notice">{p.server.restorable(formatDateTime(until))}</p>}
          <Details server={server} />
        </>
      ) : (
        <Sections server={server} />
      )}
    </Page>
  );
}

function Sections({ server }: { readonly server: Server }) {
  const { id, status } = server;
  return (
    <>
      {isLockedOut(server) && (
        <p class="notice">
          {p.server.locked}{' '}
          <Button do={() => runServerAction(id, 'unlock', null)}>{p.server.unlock}</Button>
        </p>
      )}
      {status === 'ERROR' && (
        <p class="problem" role="alert">
          {inlineName(server.name)} {whyFailed(server)} <CreateAgain server={server} />
        </p>
      )}
      {status === 'VERIFY_RESIZE' && <p class="notice">{w.confirmWhy}</p>}
      {currentLocation.value.query.has('console') && (
        <ServerConsole id={id} status={status} close={() => go(`/servers/${id}`)} />
      )}
      <Login server={server} />
      <div class="columns">
        <div class="stack">
          <Details server={server} />
          {can(server, 'attachVolume') && <ServerVolumes server={server} />}
        </div>
        <div class="stack">
          <Addresses server={server} />
          {can(server, 'snapshot') && <Snapshots server={server} />}
        </div>
      </div>
      {can(server, 'diagnostics') && <ServerMetrics id={id} />}
      {may('server-logs') && can(server, 'consoleLog') && <ServerLog id={id} status={status} />}
    </>
  );
}

function Details({ server }: { readonly server: Server }) {
  const { id, flavor, image } = server;
  const allImages = useCollection(images);
  return (
    <Card title={w.details}>
      <DetailList
        of={{
          ID: <Copyable text={id} />,
          [p.servers.size]: (
            <>
              {flavor.original_name} <small>({flavorText(flavor)})</small>
            </>
          ),
          [p.servers.image]:
            image === ''
              ? p.servers.fromVolume
              : allImages?.find((one) => one.id === image.id)?.name || image.id,
          [p.servers.key]: server.key_name ?? w.none,
          [w.created]: formatDateTime(server.created),
        }}
      />
    </Card>
  );
}
