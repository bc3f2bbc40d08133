/** The verdict of a storm as text. */
import { renderTable } from '../../cli/commands/table.ts';
import { type PauseSeconds, pauseKinds, pauseNames, type Verdict } from './verdict.ts';

const violationsShownMax = 20;

export function renderVerdict(verdict: Verdict): string {
  const { faults, withoutQuorum, violations, pauseSecondsMax } = verdict;
  const cells = (seconds: Partial<PauseSeconds>) =>
    pauseKinds.map((kind) => seconds[kind]?.toFixed(1) ?? '-');
  const table = renderTable(
    ['Fault', 'Rounds', 'S3 shared', 'S3 member', 'NBD', 'Login', 'Cinder', 'Recovery'],
    [
      ...faults.map(({ fault, rounds, pauseSeconds, recoverySeconds }) => [
        fault,
        String(rounds),
        ...cells(pauseSeconds),
        recoverySeconds.toFixed(1),
      ]),
      ['all', String(verdict.rounds), ...cells(verdict.pauseSeconds)],
      ['limit', '', ...cells(pauseSecondsMax)],
    ],
  );
  const windows = withoutQuorum.map(
    ({ at, faults, seconds, s3WaitSeconds }) =>
      `  ${at.slice(0, 8)}  for ${seconds} s; S3 waited up to ${s3WaitSeconds} s: ${faults}`,
  );
  const shown = violations
    .slice(0, violationsShownMax)
    .map(({ kind, text, evidence }) => [`${kind}: ${text}`, ...evidence].join('\n    '));
  const counts = Object.entries(Object.groupBy(violations, ({ kind }) => kind));
  return [
    `Longest pauses, in seconds:\n${table}`,
    windows.length === 0 ? [] : `Some partitions had no quorum:\n${windows.join('\n')}`,
    shown.length === 0 ? [] : shown.join('\n'),
    `Seed ${verdict.seed}, ${Math.round(verdict.seconds)} s: ${verdict.reads} reads, ${verdict.acknowledgedWrites} acknowledged writes and ${verdict.unknownWrites} of unknown outcome, on ${verdict.keys} keys.`,
    verdict.passed
      ? 'Passed: the history is linearizable, nothing was lost or revived, and no pause exceeded its limit.'
      : `FAILED: ${counts.map(([kind, all]) => `${all.length} ${kind}`).join(', ')}.`,
  ]
    .flat()
    .join('\n\n');
}

export const renderPauses = (seconds: PauseSeconds): string =>
  pauseKinds.map((kind) => `${pauseNames[kind]} ${seconds[kind]} s`).join(', ');
