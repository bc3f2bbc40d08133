/** The background jobs of a process, as `status` lists them. */
import { type JobStatus, mergeJobs, printable } from '#common';
import { deviceName } from '../folder/device-name.ts';
import { jobsReportedMax, type NodeJob } from './peer-work.ts';

const subjectLengthMax = 200;

/** `threads` has the jobs of each worker. Idle jobs are the first to be left out. */
export function nodeJobs(node: string, threads: readonly (readonly JobStatus[])[]): NodeJob[] {
  const parts = threads.flat().map((job) => ({
    ...job,
    subject: subjectOf(job),
    pausedBecause: job.pausedBecause && withDeviceNames(job.pausedBecause),
  }));
  return mergeJobs(parts)
    .toSorted((one, other) => Number(one.state === 'idle') - Number(other.state === 'idle'))
    .slice(0, jobsReportedMax)
    .map((job) => ({ ...job, node }));
}

/** The replicator identifies a device by its ring ID. */
const withDeviceNames = (text: string): string =>
  text.replace(/^device (\d+)\b/, (_, id) => `device ${deviceName(Number(id))}`);

/** A store's job has the store's folder as its subject. */
function subjectOf({ subject }: JobStatus): string | undefined {
  if (subject === undefined) return undefined;
  const name = /^\/.*\bdevices\/(d\d+)(\/stores\/\d+)?$/.exec(subject)?.[1];
  return name === undefined
    ? printable(withDeviceNames(subject).slice(0, subjectLengthMax))
    : `device ${name}`;
}
