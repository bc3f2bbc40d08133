/** Renders the findings of verification, for `pileus verify` and `pileus status`. */
import { renderBytes } from '#common/amounts';
import type { Finding, Repair, VerificationStatus } from '#replicator/verify/index';
import { runnable } from '../hints.ts';
import { renderSpan } from './disks/job-text.ts';
import { printableLine } from './printable.ts';

const rangesShown = 8;

export function renderFinding({
  state,
  what,
  cause,
  obstacle,
  noCopyIn,
  ranges,
  bytes = 0,
  remedy,
}: Finding): string[] {
  const shown = (ranges ?? []).slice(0, rangesShown);
  const spans = shown.map(([offset, length]) => `${offset}-${offset + length - 1}`).join(', ');
  const isCut = shown.reduce((sum, [, length]) => sum + length, 0) < bytes;
  const more = isCut ? ' and more, which `pileus verify --json` lists' : '';
  return [
    `${state}: ${printableLine(what)}`,
    ...(ranges ? [`  ${renderBytes(bytes)}: bytes ${spans}${runnable(more)}`] : []),
    ...(cause ? [`  Cause: ${printableLine(cause)}`] : []),
    ...(obstacle ? [`  Not repaired yet: ${runnable(printableLine(obstacle))}`] : []),
    ...(noCopyIn ? [`  Lost for good: no intact copy is in ${noCopyIn.join(' or ')}`] : []),
    `  Remedy: ${runnable(remedy)}`,
  ];
}

export const renderRepair = ({ what, from }: Repair): string =>
  `repaired: ${printableLine(what)}, from ${from}`;

export function renderVerification(status: VerificationStatus, nowMs: number): string {
  const { state, completedAt, lost, unavailable } = status;
  const next = {
    current: '',
    due: '; a check is due',
    running: '; a check is running',
    off: '; background checks are off (replicator.enabled)',
  }[state];
  if (completedAt === null) return `stored data: not yet verified${next}`;
  const found = [
    ...(lost === null ? ['losses unknown'] : lost > 0 ? [`${lost} lost`] : []),
    ...(unavailable ? [`${unavailable} unavailable, and so unknown`] : []),
  ];
  const ago = renderSpan(Math.max(0, nowMs - Date.parse(completedAt)));
  return `stored data: verified ${ago} ago, ${found.join(', ') || 'nothing lost'}${next}`;
}
