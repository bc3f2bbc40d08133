/** Buckets outlive their project, and then no ordinary listing shows them. */
import { printable } from '#common/documents/printable';
import { commandName } from '#common/system/environment';
import type { BucketSummary } from '#core/control/calls/storage-call-table';

const namesMax = 5;

export function ownerlessWarnings(buckets: readonly Pick<BucketSummary, 'name'>[]): string[] {
  if (buckets.length === 0) return [];
  const names = buckets.slice(0, namesMax).map(({ name }) => printable(name));
  const more = buckets.length > namesMax ? ' and others' : '';
  return [
    `Deleted projects have left buckets, which only administrators can reach: ${names.join(', ')}${more}. Copy or delete them with the administrator's S3 key. To list them: ${commandName} bucket list --deleted-projects`,
  ];
}
