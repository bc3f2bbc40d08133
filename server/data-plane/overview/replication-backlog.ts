/** The backlog of a bucket's S3 replication rules. */

import type { ReplicationBacklog } from '#core/control/calls/call-results';
import type { ObjectService } from '#objects';

const consumer = 'bucket replication';

export async function replicationBacklog(
  { replication }: Pick<ObjectService, 'replication'>,
  { account, container }: { readonly account: string; readonly container: string },
): Promise<ReplicationBacklog> {
  const { behind, consumers } = await replication.progress();
  const jobs = behind.filter(
    (job) => job.account === account && job.name === container && job.id.includes(`/${consumer}/`),
  );
  return {
    caught_up: jobs.length === 0 && consumers.includes(consumer),
    pending_objects: jobs.reduce((sum, job) => sum + job.pendingObjects, 0),
    pending_bytes: jobs.reduce((sum, job) => sum + job.pendingBytes, 0),
    error: jobs.flatMap(({ errors }) => errors).join('; ') || null,
  };
}
