/** The background jobs of `status`, as a table. */

import { renderBytes } from '#common/amounts';
import type { NodeJob } from '#membership/status/peer-work';
import { renderTable } from '../table.ts';

/** A job with more parts, such as one scrub per device, is summarized in one line. */
const partsMax = 3;

export function renderJobs(
  jobs: readonly NodeJob[],
  { showsAll, nowMs }: { readonly showsAll: boolean; readonly nowMs: number },
): string[] {
  if (jobs.length === 0) return [];
  const isCluster = new Set(jobs.map(({ node }) => node)).size > 1;
  const locationOf = ({ subject, node }: NodeJob) =>
    [subject, isCluster ? node : undefined].filter(Boolean).join(' on ');
  const groups = [...Map.groupBy(jobs, ({ name }) => name)].sort(([one], [other]) =>
    one.localeCompare(other),
  );
  const rows = groups.flatMap(([name, parts]) => {
    const row = (location: string, of: readonly NodeJob[]) => [
      name,
      location || '-',
      ...cellsOf(of, nowMs),
    ];
    const active = parts.filter(({ state }) => state !== 'idle');
    if (showsAll) return parts.map((part) => row(locationOf(part), [part]));
    if (active.length === 0) return [row('', parts)];
    if (active.length > partsMax) return [row(`${active.length} in progress`, active)];
    return active.map((part) => row(locationOf(part), [part]));
  });
  return ['', renderTable(['job', 'where', 'progress', 'expected end', 'state'], rows)];
}

/** `parts` are all idle, or none is idle. */
function cellsOf(parts: readonly NodeJob[], nowMs: number): string[] {
  const timesOf = (field: 'lastEndedAt' | 'expectedEndAt') =>
    parts.flatMap((part) => (part[field] === undefined ? [] : Date.parse(part[field])));
  if (parts.every(({ state }) => state === 'idle')) {
    const ends = timesOf('lastEndedAt');
    const last =
      ends.length > 0 ? `; last round ended ${renderSpan(nowMs - Math.min(...ends))} ago` : '';
    return ['-', '-', `idle${last}`];
  }
  const ends = timesOf('expectedEndAt');
  const atLeast = ends.length < parts.length ? ' or later' : '';
  const end = ends.length > 0 ? `in ${renderSpan(Math.max(...ends) - nowMs)}${atLeast}` : 'unknown';
  const reason = parts.find(({ pausedBecause }) => pausedBecause !== undefined)?.pausedBecause;
  const paused = parts.every(({ state }) => state === 'paused') ? 'paused' : 'partly paused';
  return [progressOf(parts), end, reason === undefined ? 'running' : `${paused}: ${reason}`];
}

function progressOf(parts: readonly NodeJob[]): string {
  const unit = parts[0]?.unit;
  const amount = (count: number) =>
    unit === 'bytes' ? renderBytes(Math.round(count)) : `${Math.round(count)} ${unit ?? ''}`.trim();
  const sum = (field: 'done' | 'total') => parts.reduce((all, part) => all + (part[field] ?? 0), 0);
  if (parts.some(({ total }) => total === undefined) || sum('total') === 0)
    return amount(sum('done'));
  const percent = `${Math.floor((100 * sum('done')) / sum('total'))} %`;
  return unit === undefined ? percent : `${percent} of ${amount(sum('total'))}`;
}

export function renderSpan(spanMs: number): string {
  const seconds = Math.max(0, Math.round(spanMs / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 2 * 3600) return `${Math.round(seconds / 60)} min`;
  if (seconds < 2 * 86_400) return `${Math.round(seconds / 3600)} h`;
  return `${(seconds / 86_400).toFixed(1)} days`;
}
