/** The entry point of job workers. It imports neither the API server nor the database. */
import { Failure, type TaskContext } from '#common';
import { cloudConfigJob } from '../types/heat/configs.ts';
import { fillJob } from '../types/heat/deployments.ts';
import { type Attempt, attemptInThread } from './attempt.ts';
import { defineJob, interfacesJob, lineJob, weighJob } from './define.ts';
import { doubtJob } from './doubt.ts';
import { checkJob, evaluateJob, namedPropertiesJob } from './evaluate.ts';
import type { Job } from './job.ts';
import { hiddenJob, maskJob } from './mask.ts';
import { exactJob, prepareJob } from './prepare.ts';
import { packed, unpacked } from './transfer.ts';
import { typeNamesJob, validateJob } from './validate.ts';

const jobs: readonly Job<unknown, unknown>[] = [
  ...[exactJob, prepareJob, validateJob, typeNamesJob, doubtJob],
  ...[defineJob, interfacesJob, lineJob, weighJob, hiddenJob, maskJob],
  ...[evaluateJob, checkJob, namedPropertiesJob, cloudConfigJob, fillJob],
];

export interface Order {
  readonly name: string;
  readonly input: unknown;
  readonly isStored: boolean;
}

export function runJob(
  { name, input, isStored }: Order,
  { budget }: TaskContext,
): Attempt<unknown> {
  const job = jobs.find((one) => one.name === name);
  if (job === undefined)
    throw new Failure(
      'bug',
      'unknown-job',
      `The template worker has no job ${name}. Report this as a bug`,
    );
  return packed(attemptInThread(job, unpacked(input), { budget, isStored }));
}
