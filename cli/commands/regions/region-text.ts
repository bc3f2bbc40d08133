/** Joined regions as text. */

import { renderBytes } from '#common/amounts';
import { commandName } from '#common/system/environment';
import type {
  JoinedRegionStatus,
  RegionJoined,
  RegionReplicationStatus,
  RegionsVerified,
  ResourceLag,
  VerifiedRegion,
} from '#replicator/regions/region-status';
import { renderTable } from '../table.ts';
import { renderDiscarded } from './identity-text.ts';
import { renderUnderReplicated } from './protect.ts';

const noRegions = `This cloud has not joined any region. Begin with: ${commandName} region invite`;
const resourcesMax = 20;

export function renderRegionList(regions: readonly JoinedRegionStatus[]): string {
  if (regions.length === 0) return noRegions;
  return renderTable(
    ['region', 'state', 'identity', 'lag', 'bandwidth', 'api', 'address'],
    regions.map(({ name, state, identity_home, replication, api, addresses }) => [
      name,
      state,
      identity_home ? 'home' : 'replica',
      replication && renderLag(replication),
      replication && renderLimit(replication),
      api,
      addresses.join(','),
    ]),
  );
}

/** One line for each region, for `status`. */
export function renderRegionSummary(regions: readonly JoinedRegionStatus[] = []): string[] {
  return regions.map(({ name, state, identity_home, replication, rolled_back_at, refilling }) => {
    const lag = replication === null ? '' : `, lag ${renderLag(replication)}`;
    const rollback = rolled_back_at
      ? `; found rolled back at ${rolled_back_at}, ${refilling ? 'being refilled' : 'refilled since'}`
      : '';
    return `region ${name}: ${state}${identity_home ? ", identity's home" : ''}${lag}${rollback}`;
  });
}

export function renderRegionStatus(regions: readonly JoinedRegionStatus[]): string {
  if (regions.length === 0) return noRegions;
  const sections = regions.map((region) => [
    ...renderRegionSummary([region]),
    ...renderUnderReplicated(region.under_replicated),
    ...renderDiscarded(region.identity_discarded ?? []),
    ...(region.replication === null ? [] : renderReplication(region.replication)),
  ]);
  return sections.map((lines) => lines.join('\n  ')).join('\n\n');
}

function renderReplication(line: RegionReplicationStatus): string[] {
  const { resources, verified_at } = line;
  const verified = Object.entries(verified_at).map(([kind, at]) => `${kind} ${at ?? 'never'}`);
  const table = renderTable(
    ['kind', 'name', 'lag', 'objects', 'bytes', 'error'],
    resources
      .slice(0, resourcesMax)
      .map((lag) => [
        lag.kind,
        lag.name,
        renderLag(lag),
        String(lag.pending_objects),
        renderBytes(lag.pending_bytes),
        lag.error,
      ]),
  );
  return [
    line.error === null
      ? `link: round trip ${line.round_trip_ms ?? '?'} ms, bandwidth ${renderLimit(line)}`
      : `link: ${line.error}; last contact ${line.last_contact}`,
    ...(line.lag_unknown ? [`lag: unknown, because ${line.lag_unknown_reason}`] : []),
    `sent: everything until ${line.sent_until}; ${line.pending_objects} objects and ${renderBytes(line.pending_bytes)} pending`,
    `received: everything until ${line.received_until}`,
    ...(verified.length === 0 ? [] : [`verified: ${verified.join(', ')}`]),
    ...(resources.length === 0 ? [] : table.split('\n')),
    ...(resources.length > resourcesMax ? ['--json lists more.'] : []),
  ];
}

export const renderVerified = ({ regions }: RegionsVerified): string =>
  regions.map((region) => renderVerifiedRegion(region).join('\n  ')).join('\n\n');

function renderVerifiedRegion({ region, verified, error, resources }: VerifiedRegion): string[] {
  if (error !== null) return [`region ${region}: not verified`, error];
  const failed = resources.filter((one) => one.error !== null);
  const repaired = resources.filter((one) => one.error === null && one.differences > 0);
  const equal = resources.length - failed.length - repaired.length;
  const counts = `${equal} equal, ${repaired.length} repaired, ${failed.length} failed`;
  const listed = [...failed, ...repaired];
  const table = renderTable(
    ['kind', 'name', 'differences', 'result'],
    listed
      .slice(0, resourcesMax)
      .map((one) => [one.kind, one.name, String(one.differences), one.error ?? 'repaired']),
  );
  return [
    `region ${region}: ${verified ? 'verified' : 'not verified'}; resources: ${counts}`,
    ...(listed.length === 0 ? [] : table.split('\n')),
    ...(listed.length > resourcesMax ? ['--json lists more.'] : []),
  ];
}

export function renderJoined({ region, identity_home, renamed }: RegionJoined): string {
  const joined = `Joined as region ${region}. Identity's home is ${identity_home}.`;
  if (renamed.length === 0) return joined;
  const table = renderTable(
    ['kind', 'former name', 'new name'],
    renamed.map(({ kind, from, to }) => [kind, from, to]),
  );
  return `${joined}\n\nThese names were taken. Logins in ${region} still accept the former names; update Swift ACLs that use them.\n\n${table}`;
}

const renderLimit = ({ bandwidth_limit: limit }: RegionReplicationStatus): string =>
  limit === null ? 'unlimited' : `${renderBytes(limit)}/s`;

function renderLag(lag: Pick<ResourceLag, 'lag_seconds' | 'lag_unknown'>): string {
  const { lag_seconds: seconds, lag_unknown } = lag;
  if (lag_unknown) return 'unknown';
  if (seconds < 600) return `${seconds.toFixed(1)} s`;
  return seconds < 36_000 ? `${Math.ceil(seconds / 60)} min` : `${Math.ceil(seconds / 3600)} h`;
}
