/** The problems of stored data. */
import { BucketContents } from '#objects';
import type { ReplicatorStatus } from '#replicator';
import type { VerificationStatus } from '#replicator/verify/index';

const lostLine = 'Data is lost in';
const uncheckedLine =
  'A loss was accepted, and it is not yet known what it has damaged. Remedy: wait for the background check, or run `pileus verify`';

/** Whether the problem is a finding of verification, which may be older than its report. */
export const isLostDataProblem = (problem: string): boolean => problem.startsWith(lostLine);

/** The cloud's own rows, such as those of buckets and keys, that have no intact replica. */
export const corruptRecordsOf = ({ irreparable }: Pick<ReplicatorStatus, 'irreparable'>) =>
  irreparable.filter(
    ({ what, name }) =>
      what === 'row' && !BucketContents.itemTables.some((table) => name.startsWith(`${table}/`)),
  );

export function lostDataProblems({ lost }: VerificationStatus, corruptRecords: number): string[] {
  const items = lost === 1 ? '1 object or volume' : `${lost} objects or volumes`;
  return [
    (lost ?? 0) > 0 &&
      `${lostLine} ${items}. Remedy: run \`pileus verify\`, which names each with its remedy`,
    corruptRecords > 0 &&
      `${corruptRecords} records have no intact replica. Remedy: bring back any missing device, or write them again by repeating the change that made them`,
  ].filter((line) => line !== false);
}

export const uncheckedLossProblems = ({ isLossUnchecked }: VerificationStatus): string[] =>
  isLossUnchecked ? [uncheckedLine] : [];
