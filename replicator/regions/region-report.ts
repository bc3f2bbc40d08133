/** The state of the regions for `region status`, `status` and the metrics. */
import { type Clock, Counter, Gauge, isoSeconds, type Metrics } from '#common';
import type { RegionEntry } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import type { JoinedRegionStatus, RegionReplicationStatus } from './region-status.ts';
import type { RegionStore } from './region-store.ts';
import type { Witness } from './rollback/witness.ts';

export interface ReportParts {
  readonly store: RegionStore;
  readonly witness: Witness;
  readonly regions: JoinedRegions;
  readonly clock: Clock;
}

const resourcesMax = 1_000;
const meteredResourcesMax = 100;
/** `status` lists a greater lag as a problem. */
const lagSecondsMax = 60;
const unknownLagSeconds = 365 * 86_400;

export function regionStatuses(parts: ReportParts): JoinedRegionStatus[] {
  const { directory, self } = parts.store;
  return directory.regions.map((entry) => {
    const { name, api, dashboard, addresses } = entry;
    const link = parts.regions.isReachable(name) ? 'connected' : 'unreachable';
    const { atUs, isRefilling } = rollbackOf(parts, entry);
    return {
      name,
      state: entry === self ? 'local' : link,
      identity_home: name === directory.home.name,
      api,
      dashboard,
      addresses,
      rolled_back_at: atUs === undefined ? null : isoSeconds(atUs),
      refilling: isRefilling,
      replication: entry === self ? null : replicationOf(parts, entry),
    };
  });
}

function rollbackOf({ store, witness }: ReportParts, entry: RegionEntry) {
  if (entry.id !== store.self.id) {
    const { rollbacksAtUs, isRefilling } = witness.pairWith(entry).peer;
    return { atUs: rollbacksAtUs.at(-1), isRefilling };
  }
  const isRefilling = store.peers.some((peer) => witness.pairWith(peer).stage !== 'done');
  return { atUs: witness.record.rollbacksAtUs.at(-1), isRefilling };
}

function replicationOf(
  { store, witness, regions, clock }: ReportParts,
  entry: RegionEntry,
): RegionReplicationStatus {
  const report = regions.lag.reportOf(entry);
  const peer = regions.findPeer(entry.name);
  // Rounded up, so that the lag is never understated.
  const secondsSince = (us: number) => Math.max(0, Math.ceil((clock.nowUs() - us) / 1e5) / 10);
  const lagOf = (us: number, isUnknown: boolean) => ({
    lag_seconds: Math.max(secondsSince(us), isUnknown ? unknownLagSeconds : 0),
    lag_unknown: isUnknown,
  });
  const isUnknown = report.unknown !== undefined;
  const isUnknownForAll = regions.lag.isInDoubt(entry);
  const verifiedAt = (kind: string) => {
    const commandedUs = witness.pairWith(entry).verifiedAtUs[kind] ?? 0;
    const atUs = Math.max(commandedUs, report.verifiedAtUs?.[kind] ?? 0);
    return [kind, atUs === 0 ? null : isoSeconds(atUs)];
  };
  return {
    ...lagOf(report.syncedUntilUs, isUnknown),
    lag_unknown_reason: report.unknown ?? null,
    verified_at: Object.fromEntries([...regions.comparisons.keys()].map(verifiedAt)),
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
      ...lagOf(lag.syncedUntilUs, isUnknownForAll || lag.unknown !== undefined),
      pending_objects: lag.pendingObjects ?? 0,
      pending_bytes: lag.pendingBytes ?? 0,
      error: lag.error ?? lag.unknown ?? null,
    })),
  };
}

export function regionProblems(lines: readonly JoinedRegionStatus[]): string[] {
  return lines.flatMap(({ name, state, identity_home, replication }) => {
    if (replication === null) return [];
    const { lag_seconds, lag_unknown_reason: why, last_contact, error } = replication;
    const lag =
      why === null
        ? `replication to it is ${Math.ceil(lag_seconds)} s behind`
        : `the lag to it is unknown, because ${why}`;
    if (state === 'connected')
      return lag_seconds > lagSecondsMax ? `region ${name}: ${lag}; see pileus region status` : [];
    const identity = identity_home ? 'users and projects cannot be changed, and ' : '';
    return `region ${name} is unreachable since ${last_contact} (${error}); ${identity}${lag}`;
  });
}

const gauges: readonly (readonly [string, string, (line: RegionReplicationStatus) => number])[] = [
  ['pileus_region_up', '1 while the region answers.', (line) => Number(line.error === null)],
  [
    'pileus_region_lag_seconds',
    'All writes older than this have reached the region. At least a year while it is unknown.',
    (line) => line.lag_seconds,
  ],
  [
    'pileus_region_lag_unknown',
    '1 while the lag to the region is unknown.',
    (line) => Number(line.lag_unknown),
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
  new Gauge({
    ...common,
    name: 'pileus_region_rollback_timestamp_seconds',
    help: 'When the region, which may be the local one, was last found to have been rolled back.',
    collect() {
      this.reset();
      for (const entry of parts.store.directory.regions) {
        const { atUs } = rollbackOf(parts, entry);
        if (atUs !== undefined) this.set({ region: entry.name }, atUs / 1e6);
      }
    },
  });
  new Gauge({
    name: 'pileus_region_verified_timestamp_seconds',
    help: 'When all resources of the kind were last shown to be in the region.',
    labelNames: ['region', 'kind'],
    registers: [metrics],
    collect() {
      this.reset();
      for (const [region, { verified_at }] of peers())
        for (const [kind, at] of Object.entries(verified_at))
          if (at !== null) this.set({ region, kind }, Date.parse(at) / 1000);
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
    help: 'The lag of the buckets and volumes that are furthest behind.',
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
