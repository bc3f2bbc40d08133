/** The state of the regions for `region status`, `status` and the metrics. */
import { type Clock, Counter, Gauge, isoSeconds, type Metrics } from '#common';
import type { RegionEntry } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import type { JoinedRegionStatus, RegionReplicationStatus } from './region-status.ts';
import type { RegionStore } from './region-store.ts';

export interface ReportParts {
  readonly store: RegionStore;
  readonly regions: JoinedRegions;
  readonly clock: Clock;
}

const resourcesMax = 1_000;
const meteredResourcesMax = 100;
/** `status` lists a greater lag as a problem. */
const lagSecondsMax = 60;

export function regionStatuses(parts: ReportParts): JoinedRegionStatus[] {
  const { directory, self } = parts.store;
  return directory.regions.map((entry) => {
    const { name, api, dashboard, addresses } = entry;
    const link = parts.regions.isReachable(name) ? 'connected' : 'unreachable';
    return {
      name,
      state: entry === self ? 'local' : link,
      identity_home: name === directory.home.name,
      api,
      dashboard,
      addresses,
      replication: entry === self ? null : replicationOf(parts, entry),
    };
  });
}

function replicationOf(
  { store, regions, clock }: ReportParts,
  entry: RegionEntry,
): RegionReplicationStatus {
  const report = regions.lag.reportOf(entry);
  const peer = regions.findPeer(entry.name);
  // Rounded up, so that the lag is never understated.
  const secondsSince = (us: number) => Math.max(0, Math.ceil((clock.nowUs() - us) / 1e5) / 10);
  return {
    lag_seconds: secondsSince(report.syncedUntilUs),
    sent_until: isoSeconds(report.syncedUntilUs),
    received_until: isoSeconds(report.receivedUntilUs),
    last_contact: isoSeconds(report.heardAtUs),
    pending_objects: report.pendingObjects,
    pending_bytes: report.pendingBytes,
    round_trip_ms: peer?.roundTripMs === undefined ? null : Math.round(peer.roundTripMs),
    bandwidth_limit: store.limitOf(entry.name) ?? null,
    sent_bytes: peer?.bandwidth.sentBytes ?? 0,
    error: peer?.isReachable === false ? peer.error : null,
    resources: report.resources.slice(0, resourcesMax).map((lag) => ({
      kind: lag.kind,
      name: lag.name,
      lag_seconds: secondsSince(lag.syncedUntilUs),
      pending_objects: lag.pendingObjects ?? 0,
      pending_bytes: lag.pendingBytes ?? 0,
      error: lag.error ?? null,
    })),
  };
}

export function regionProblems(lines: readonly JoinedRegionStatus[]): string[] {
  return lines.flatMap(({ name, state, identity_home, replication }) => {
    if (replication === null) return [];
    const { lag_seconds, last_contact, error } = replication;
    const lag = `replication to it is ${Math.ceil(lag_seconds)} s behind`;
    if (state === 'connected')
      return lag_seconds > lagSecondsMax ? `region ${name}: ${lag}; see pileus region status` : [];
    const identity = identity_home ? ', and users and projects cannot be changed' : '';
    return `region ${name} is unreachable since ${last_contact} (${error}); ${lag}${identity}`;
  });
}

const gauges: readonly (readonly [string, string, (line: RegionReplicationStatus) => number])[] = [
  ['pileus_region_up', '1 while the region answers.', (line) => Number(line.error === null)],
  [
    'pileus_region_lag_seconds',
    'All writes older than this have reached the region.',
    (line) => line.lag_seconds,
  ],
  [
    'pileus_region_pending_objects',
    'Objects still to be sent to the region.',
    (line) => line.pending_objects,
  ],
  [
    'pileus_region_pending_bytes',
    'Bytes still to be sent to the region.',
    (line) => line.pending_bytes,
  ],
];

export function meterRegions(parts: ReportParts, metrics: Metrics): void {
  const peers = () =>
    parts.store.peers.map((peer) => [peer.name, replicationOf(parts, peer)] as const);
  const common = { labelNames: ['region'], registers: [metrics] };
  for (const [name, help, measure] of gauges)
    new Gauge({
      ...common,
      name,
      help,
      collect() {
        this.reset();
        for (const [region, line] of peers()) this.set({ region }, measure(line));
      },
    });
  new Counter({
    ...common,
    name: 'pileus_region_sent_bytes_total',
    help: 'Bytes that this member has replicated to the region.',
    collect() {
      this.reset();
      for (const [region, line] of peers()) this.inc({ region }, line.sent_bytes);
    },
  });
  new Gauge({
    name: 'pileus_region_resource_lag_seconds',
    help: `The lag of the ${meteredResourcesMax} buckets and volumes that are furthest behind.`,
    labelNames: ['region', 'kind', 'name'],
    registers: [metrics],
    collect() {
      this.reset();
      for (const [region, { resources }] of peers())
        for (const { kind, name, lag_seconds } of resources.slice(0, meteredResourcesMax))
          this.set({ region, kind, name }, lag_seconds);
    },
  });
}
