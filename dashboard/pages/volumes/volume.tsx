/** The page of one volume. */
import { useEffect, useRef } from 'preact/hooks';
import {
  statisticsOf,
  type VolumeClient,
  type VolumeStatistics,
} from '../../api/volumes/statistics.ts';
import { findVolume, snapshots, type Volume } from '../../api/volumes/volumes.ts';
import { PageActions } from '../../components/actions.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Card, DetailList, isMissing, Page, PendingPage, Tile } from '../../components/layout.tsx';
import { displayName, Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { formatDateTime, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { queryParam, replace } from '../../routes.ts';
import { ServerLink } from '../servers/server-state.tsx';
import { volumeActions } from './actions.tsx';
import { VolumeLink } from './copies.tsx';
import { accessOf, Exports } from './exports.tsx';
import { Attachments, lagText, sizeOf, sizeOrUnknown, UsedBar } from './figures.tsx';
import { Graphs } from './graphs.tsx';
import { Holders } from './holders.tsx';
import { Mirror } from './mirror.tsx';
import { Timeline } from './timeline.tsx';
import { typeName } from './type-name.ts';

export function VolumePage({ id }: { readonly id: string }) {
  const [volume, source] = useLoaded(id, () => findVolume(id));
  const span = (['hour', 'day'] as const).find((one) => one === queryParam('span')) ?? 'minutes';
  const [found, statistics] = useLoaded(span, () => statisticsOf([id], span));
  usePolling(statistics);
  // The figures stay while another span loads.
  const last = useRef(found);
  last.current = found ?? last.current;
  const figures = last.current?.statistics[0];
  const parent = [w.nav.volumes, '/volumes'] as const;
  useEffect(() => {
    if (isDeleting(id)) replace('/volumes');
  }, [isDeleting(id)]);
  if (volume === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  return (
    <Page
      title={displayName(volume)}
      parents={[parent]}
      status={<KnownState of={volume.status} words={p.volumeStates} />}
      actions={<PageActions name={volume.name} of={volumeActions(volume, 'page')} />}
    >
      <LoadProblem of={source.problem.value ? source : statistics} />
      {last.current?.complete === false && <p class="notice">{p.volumes.incomplete}</p>}
      <Tiles volume={volume} figures={figures} />
      <Graphs found={found} span={span} />
      <div class="columns">
        <Details volume={volume} />
        <Clients clients={figures?.clients} />
      </div>
      {figures && <Holders of={figures} />}
      <Exports volume={volume} />
      <Timeline volume={volume} since={figures?.restorable_since ?? undefined} />
      {volume.replication_status !== null && <Mirror volume={volume} volumeSource={source} />}
    </Page>
  );
}

interface TilesProps {
  readonly volume: Volume;
  readonly figures: VolumeStatistics | undefined;
}

const Tiles = ({ volume, figures }: TilesProps) => (
  <div class="tiles">
    <Tile label={p.volumes.provisioned} icon="volume" value={size(sizeOf(volume, figures))} />
    <Tile label={p.volumes.used} icon="usage" value={figures && sizeOrUnknown(figures.used_bytes)}>
      {figures && <UsedBar of={figures} />}
    </Tile>
    <Tile
      label={p.volumes.stored}
      icon="host"
      value={figures && sizeOrUnknown(figures.stored_bytes)}
    >
      <small>{p.volumes.storedWhy}</small>
    </Tile>
    <Tile
      label={p.volumes.snapshotSpace}
      icon="snapshot"
      value={figures && sizeOrUnknown(figures.snapshot_bytes)}
    >
      <small>{p.volumes.snapshotSpaceWhy}</small>
    </Tile>
    {figures !== undefined && figures.deleted_parent_bytes > 0 && (
      <Tile label={p.volumes.deletedParents} icon="copy" value={size(figures.deleted_parent_bytes)}>
        <small>{p.volumes.deletedParentsWhy(figures.extra_quota_gib)}</small>
      </Tile>
    )}
    {figures?.mirror && (
      <Tile label={p.volumes.mirrorLag} icon="public" value={lagText(figures.mirror.lag_seconds)}>
        <small>{figures.mirror.region}</small>
      </Tile>
    )}
  </div>
);

function Details({ volume }: { readonly volume: Volume }) {
  const snapshot = useCollection(snapshots)?.find((one) => one.id === volume.snapshot_id);
  return (
    <Card title={w.details}>
      <DetailList
        of={{
          ID: <Copyable text={volume.id} />,
          [w.type]: typeName(volume.volume_type),
          [p.volumes.encrypted]: volume.encrypted ? w.yes : w.no,
          [p.volumes.bootable]: volume.bootable === 'true' ? w.yes : w.no,
          [p.volumes.attachedTo]: volume.attachments.length > 0 && <Attachments volume={volume} />,
          [p.volumes.source]: volume.source_volid ? (
            <VolumeLink id={volume.source_volid} />
          ) : (
            snapshot?.name || volume.snapshot_id
          ),
          [w.created]: formatDateTime(volume.created_at),
        }}
      />
    </Card>
  );
}

const Clients = ({ clients }: { readonly clients: readonly VolumeClient[] | undefined }) => (
  <Card title={p.volumes.connectedClients}>
    {clients?.length === 0 && <p class="muted">{p.volumes.noClients}</p>}
    <ul class="rows">
      {clients?.map((client) => (
        <li key={`${client.attachment_id} ${client.address} ${client.connected_at}`}>
          <span>
            {client.server_id ? (
              <ServerLink id={client.server_id} />
            ) : (
              <Name of={client.export_name ?? p.volumes.clientKinds[client.kind]} />
            )}{' '}
            <bdi class="mono">{client.address}</bdi>
            <br />
            <small>
              {(client.server_id ?? client.export_name) &&
                `${p.volumes.clientKinds[client.kind]} · `}
              {accessOf(client.read_only)}
            </small>
          </span>
          <small>{p.volumes.connectedSince(formatDateTime(client.connected_at))}</small>
        </li>
      ))}
    </ul>
  </Card>
);
