/** Limits the former rules of a bucket, without dropping a backlog that may still be sent. */
import type { Container, FeedProgress } from '#objects';
import { S3Failure } from '../reply/s3-failure.ts';
import { enabledRules, type Selection } from './selection.ts';

export const formerRulesMax = 1_000;

export function limitFormerRules(
  container: Container,
  former: readonly Selection[],
  { throughUs, behind }: FeedProgress,
): readonly Selection[] {
  const excess = former.length - formerRulesMax;
  if (excess <= 0) return former;
  const jobs = behind.filter(({ id }) => id.startsWith(`${container.id}/`));
  const sentUs = Math.min(throughUs, ...jobs.map((job) => job.throughUs));
  const served = new Set(enabledRules(container).map(({ destination }) => destination.arn));
  const ended = former.filter(
    ({ arn, untilUs = sentUs, isAbandoned }) =>
      isAbandoned === true || (served.has(arn) && untilUs < sentUs),
  );
  if (ended.length < excess)
    throw new S3Failure('OperationAborted', {
      message: `${container.name} has more than ${formerRulesMax} former replication rules whose versions may be pending. Keep a rule enabled for each destination until they have been sent.`,
    });
  const dropped = new Set(ended.slice(0, excess));
  return former.filter((one) => !dropped.has(one));
}
