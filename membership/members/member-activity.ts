/** A member is idle only while its cluster is whole and all other members are idle too. */
import { noteActivity, type WorkObservers } from '#common';
import { findLeader, type Verdict } from './liveness/verdict.ts';
import type { HeartbeatReports } from './mesh/heartbeat-reports.ts';

/** The length of several heartbeats, so that every member learns of the activity. */
const reportedMs = 5_000;

export function shareActivity(reports: HeartbeatReports, observers: WorkObservers): void {
  const { idleness } = observers;
  if (idleness === undefined) return;
  reports.add<boolean>('idle', {
    write: () => idleness.quietMs > reportedMs,
    read: (_member, isIdle) => {
      if (isIdle !== true) idleness.noteElsewhere();
    },
  });
}

/** Failover and repair keep their pace until the fault is over. */
export function noteFaults(verdict: Verdict, observers: WorkObservers): void {
  const { members } = verdict;
  const isWhole = members.every(
    ({ state, links, isLeaving }) =>
      state === 'fit' && !isLeaving && links.length === members.length - 1,
  );
  if (!isWhole || findLeader(verdict) === undefined) noteActivity(observers);
}
