/** The usage of projects and of the largest buckets, as of the latest census. */
import { Gauge, type Metrics } from '#common';
import type { LargestBuckets } from '#core/control/calls/call-results';
import type { Census, Consumer } from '#objects';
import { accountOf } from '#proxy/authenticator';

const figures = [
  [
    'pileus_project_bytes',
    'Bytes of each of the largest projects, with versions and uploads.',
    'bytes',
  ],
  ['pileus_project_objects', 'Current objects of each of the largest projects.', 'objects'],
  ['pileus_project_quota_bytes', "The project's quota of bytes, if it has one.", 'quotaBytes'],
  [
    'pileus_bucket_bytes',
    'Bytes of each of the largest buckets, with versions and uploads.',
    'bytes',
  ],
  ['pileus_bucket_objects', 'Current objects of each of the largest buckets.', 'objects'],
  ['pileus_bucket_quota_bytes', "The bucket's quota of bytes, if it has one.", 'quotaBytes'],
] as const;

const bucketsMax = 100;
export const projectOf = ({ account }: Consumer) => account.slice(accountOf('').length);

/** Someone is looking at the list, so it is counted again sooner than for the metrics. */
export async function largestBuckets(census: Census, limit: number): Promise<LargestBuckets> {
  const count = await census.refresh({ ratio: 20, msMin: 0 });
  const buckets = (count?.containers ?? []).slice(0, limit).map((one) => {
    const { container: name, objects, bytes } = one;
    return { name, project_id: projectOf(one), objects, bytes };
  });
  return { buckets, complete: count !== undefined };
}

export function meterUsage(census: Pick<Census, 'latest'>, metrics: Metrics): void {
  for (const [name, help, field] of figures) {
    const isBucket = name.startsWith('pileus_bucket');
    new Gauge({
      name,
      help,
      labelNames: isBucket ? ['project', 'bucket'] : ['project'],
      registers: [metrics],
      collect() {
        this.reset();
        const { containers = [], accounts = [] } = census.latest ?? {};
        for (const one of isBucket ? containers.slice(0, bucketsMax) : accounts) {
          const [project, value] = [projectOf(one), one[field]];
          if (value === undefined) continue;
          this.set(isBucket ? { project, bucket: one.container } : { project }, value);
        }
      },
    });
  }
}
