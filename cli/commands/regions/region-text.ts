/** Joined regions as text. */

import { renderBytes } from '#common/amounts';
import { commandName } from '#common/system/environment';
import type {
  JoinedRegionStatus,
  RegionJoined,
  RegionReplicationStatus,
} from '#replicator/regions/region-status';
import { renderTable } from '../table.ts';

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
      replication && renderLag(replication.lag_seconds),
      replication && renderLimit(replication),
      api,
      addresses.join(','),
    ]),
  );
}

/** One line for each region, for `status`. */
export function renderRegionSummary(regions: readonly JoinedRegionStatus[] = []): string[] {
  return regions.map(({ name, state, identity_home, replication }) => {
    const lag = replication === null ? '' : `, lag ${renderLag(replication.lag_seconds)}`;
    return `region ${name}: ${state}${identity_home ? ", identity's home" : ''}${lag}`;
  });
}

export function renderRegionStatus(regions: readonly JoinedRegionStatus[]): string {
  if (regions.length === 0) return noRegions;
  const sections = regions.map((region) => [
    ...renderRegionSummary([region]),
    ...(region.replication === null ? [] : renderReplication(region.replication)),
  ]);
  return sections.map((lines) => lines.join('\n  ')).join('\n\n');
}

function renderReplication(line: RegionReplicationStatus): string[] {
  const { resources } = line;
  const table = renderTable(
    ['kind', 'name', 'lag', 'objects', 'bytes', 'error'],
    resources
      .slice(0, resourcesMax)
      .map((lag) => [
        lag.kind,
        lag.name,
        renderLag(lag.lag_seconds),
        String(lag.pending_objects),
        renderBytes(lag.pending_bytes),
        lag.error,
      ]),
  );
  return [
    line.error === null
      ? `link: round trip ${line.round_trip_ms ?? '?'} ms, bandwidth ${renderLimit(line)}`
      : `link: ${line.error}; last contact ${line.last_contact}`,
    `sent: everything until ${line.sent_until}; ${line.pending_objects} objects and ${renderBytes(line.pending_bytes)} pending`,
    `received: everything until ${line.received_until}`,
    ...(resources.length === 0 ? [] : table.split('\n')),
    ...(resources.length > resourcesMax ? ['--json lists more.'] : []),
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

function renderLag(seconds: number): string {
  if (seconds < 600) return `${seconds.toFixed(1)} s`;
  return seconds < 36_000 ? `${Math.ceil(seconds / 60)} min` : `${Math.ceil(seconds / 3600)} h`;
}
