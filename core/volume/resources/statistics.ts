/** `/volume-statistics`, an extension: the space, clients, I/O and mirror lag of many volumes. */
import type { Route } from '#core/api';
import { isVisible, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import type { EngineConnection, EngineIoPoint, EngineReport } from '../engine.ts';
import { engineIdOf } from '../exports/export-rows.ts';
import { holdingView } from '../exports/holders.ts';
import { volumeFailure } from '../failures.ts';
import { timeOf } from '../fields.ts';
import { keptBytesOf } from '../kept-data.ts';
import type { MirrorLag } from '../mirrors/mirror-link.ts';
import type { AttachmentRow, VolumeRow } from '../tables.ts';
import type { View } from '../views.ts';

const idsMax = 100;
const spans = ['minutes', 'hour', 'day'] as const;

export function statisticsRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  return scoped.get('/volume-statistics', {
    policy: 'volume:get_all',
    handle: async (request) => {
      const { wanted, span } = parseQuery(request.query);
      const found = await db.selectFrom('volume').selectAll().where('id', 'in', wanted).execute();
      const rows = found.filter((row) => isVisible(request, row));
      const ids = rows.map(({ id }) => id);
      const [reports, attachments, lags] = await Promise.all([
        core.engine.report(ids, span),
        db.selectFrom('volume_attachment').selectAll().where('volume_id', 'in', wanted).execute(),
        lagsOf(core, rows),
      ]);
      const attachmentsOf = Map.groupBy(attachments, ({ volume_id }) => volume_id);
      const statistics = reports.volumes.map((report) => ({
        ...spaceView(report),
        deleted_parent_bytes: keptBytesOf(report),
        extra_quota_gib: rows.find(({ id }) => id === report.id)?.kept_gib ?? 0,
        mirror: mirrorView(lags.get(report.id), core.clock.latestUs()),
        clients: clientViews(report.connections, attachmentsOf.get(report.id) ?? []),
        ...holdingView(report.holding),
        io: ioView(report.io),
      }));
      const { isComplete: complete, untilS: until, stepS: step_seconds } = reports;
      return { body: { statistics, complete, until, step_seconds } };
    },
  });
}

function parseQuery(query: URLSearchParams) {
  const wanted = [...new Set(query.get('ids')?.split(',').filter(Boolean))];
  if (wanted.length === 0 || wanted.length > idsMax)
    throw volumeFailure('invalid-input', {
      why: `ids must list 1 to ${idsMax} volume IDs, separated by commas.`,
    });
  const span = spans.find((name) => name === query.get('span'));
  if (span === undefined && query.has('span'))
    throw volumeFailure('invalid-input', { why: `span must be one of ${spans.join(', ')}.` });
  return { wanted, span };
}

async function lagsOf(
  core: VolumeCore,
  rows: readonly VolumeRow[],
): Promise<ReadonlyMap<string, MirrorLag>> {
  const isNeeded = core.regions !== undefined && rows.some((row) => row.replication_status);
  const lags = isNeeded ? await (await core.mirrors()).lag() : [];
  return new Map(lags.map((lag) => [lag.name, lag]));
}

const spaceView = ({ id, sizeBytes, space, durability, oldestMs }: EngineReport): View => ({
  volume_id: id,
  size_bytes: sizeBytes,
  used_bytes: space?.liveBytes ?? null,
  stored_bytes: space?.storedBytes ?? null,
  snapshot_bytes: space?.pinnedBytes ?? null,
  durability,
  restorable_since: oldestMs === undefined ? null : timeOf(Math.ceil(oldestMs) * 1000),
});

/** The error is left out, since it may name the operator's hosts. */
function mirrorView(lag: MirrorLag | undefined, nowUs: number): View | null {
  if (lag === undefined) return null;
  const seconds = Math.max(0, Math.ceil((nowUs - lag.syncedUntilUs) / 1e6));
  return {
    region: lag.region,
    lag_seconds: lag.unknown === undefined ? seconds : null,
    failing: lag.error !== undefined,
  };
}

/** The connections of one attachment from one address count as one client. */
function clientViews(
  connections: readonly EngineConnection[],
  attachments: readonly AttachmentRow[],
): View[] {
  const clients = Map.groupBy(connections, (one) => `${one.attachment} ${one.address}`);
  return [...clients.values()].flatMap((all) => {
    const [first] = all;
    if (first === undefined) return [];
    const row = attachments.find((one) => engineIdOf(one) === first.attachment);
    const protocol = row?.export_protocol === 'iscsi' ? 'iscsi' : 'nbd';
    const kind = first.isGuest || row?.server_id ? 'server' : protocol;
    return {
      kind,
      attachment_id: row?.id ?? null,
      server_id: row?.server_id ?? null,
      export_name: row?.export_name ?? null,
      // Other kinds of client connect from the operator's machines.
      address: (kind === 'nbd' && first.address?.replace(/^::ffff:/, '')) || null,
      read_only: all.every(({ readOnly }) => readOnly),
      connections: all.length,
      connected_at: timeOf(Math.min(...all.map(({ sinceUs }) => sinceUs))),
    };
  });
}

function ioView(points: readonly EngineIoPoint[]): View | null {
  if (points.length === 0) return null;
  const series = (pick: (point: EngineIoPoint) => number | undefined) =>
    points.map(pick).map((value) => (value === undefined ? null : Number(value.toPrecision(4))));
  return {
    times: points.map(({ endS }) => endS),
    reads_per_second: series(({ read }) => read.perS),
    writes_per_second: series(({ write }) => write.perS),
    read_bytes_per_second: series(({ read }) => read.bytesPerS),
    written_bytes_per_second: series(({ write }) => write.bytesPerS),
    read_latency_ms: series(({ read }) => read.latencyMs),
    write_latency_ms: series(({ write }) => write.latencyMs),
    flush_latency_ms: series(({ flush }) => flush.latencyMs),
  };
}
