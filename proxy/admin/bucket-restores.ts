/** Previews, starts and follows the restore of a bucket. Arguments and results are plain data. */
import type { Clock } from '#common';
import {
  type Container,
  countsOf,
  type ObjectService,
  type RestoreChange,
  type RestoreScope,
  type RestoreTask,
  type Unrestorable,
} from '#objects';
import { documentOf } from '../s3/config/bucket-document.ts';
import { lifecycleDocument } from '../s3/config/lifecycle.ts';
import type { BucketPath } from './bucket-admin.ts';

type Action = RestoreChange['action'];

export interface RestorePreview {
  readonly examined: number;
  readonly counts: Readonly<Record<Action, number>>;
  /** The size of the new versions. Quotas count them, although they share the stored data. */
  readonly bytes: number;
  /** The first changes of each kind. */
  readonly examples: readonly { readonly key: string; readonly action: Action }[];
  /** The keys that are left as they are, because their earlier state is unknown or gone. */
  readonly unrestorable?: { readonly count: number; readonly examples: readonly Unrestorable[] };
  readonly warnings: readonly string[];
  /** The `after` of the next page. */
  readonly next: string | null;
}

export interface RestoreStatus {
  readonly state: RestoreTask['state'];
  readonly prefix: string;
  readonly mode: RestoreTask['mode'];
  readonly at: string;
  /** Restoring to this time undoes the restore. */
  readonly started_at: string;
  readonly expected: number;
  readonly counts: RestoreTask['counts'];
  readonly failures: RestoreTask['failures'];
  readonly error: string | null;
}

const examplesMax = 10;
const timeOf = (ms: number) => new Date(ms).toISOString();

export function bucketRestores(service: ObjectService, clock: Clock) {
  const { restores } = service;
  const open = ({ account, container }: BucketPath) => service.containers.open(account, container);
  const show = async (path: BucketPath) => {
    const task = await restores.find(await open(path));
    return task === undefined ? null : statusOf(task);
  };
  return {
    show,
    preview: async (path: BucketPath, scope: RestoreScope, after: string) => {
      const container = await open(path);
      const nowMs = clock.latestUs() / 1000;
      const warnings = scope.mode === 'revert' ? gapsIn(container, scope.atMs, nowMs) : [];
      return { ...(await sumPages(restores.preview(container, scope, after))), warnings };
    },
    start: async (path: BucketPath, scope: RestoreScope, expected: number) =>
      statusOf(await restores.start(await open(path), scope, expected)),
    cancel: async (path: BucketPath) => {
      await restores.cancel(await open(path));
      return await show(path);
    },
  };
}

async function sumPages(
  pages: ReturnType<ObjectService['restores']['preview']>,
): Promise<Omit<RestorePreview, 'warnings'>> {
  const counts = { undelete: 0, revert: 0, delete: 0 };
  const examples: { key: string; action: Action }[] = [];
  const unrestorable = { count: 0, examples: [] as Unrestorable[] };
  let [examined, bytes] = [0, 0];
  let next: string | null = null;
  for await (const page of pages) {
    for (const { name: key, action, wanted } of page.changes) {
      if (counts[action]++ < examplesMax) examples.push({ key, action });
      bytes += wanted?.size ?? 0;
    }
    for (const one of page.unrestorable)
      if (unrestorable.count++ < examplesMax) unrestorable.examples.push(one);
    examined += page.names;
    next = page.next ?? null;
  }
  return { examined, counts, bytes, examples, unrestorable, next };
}

/** A key whose deleted versions have left no record looks as if it had been created later. */
function gapsIn(container: Container, atMs: number, nowMs: number): string[] {
  const { versioningSinceUs = 0, createdUs } = container;
  const rules = documentOf(lifecycleDocument, container) ?? [];
  const days = Math.min(...rules.flatMap((rule) => (rule.enabled && rule.noncurrentDays) || []));
  const keepsFew = rules.some((rule) => rule.enabled && rule.noncurrentDays === 0);
  const causes = [
    // Before its creation, an imported bucket had the versioning of its source.
    createdUs <= atMs * 1000 &&
      versioningSinceUs > atMs * 1000 &&
      `Versioning was enabled at ${timeOf(versioningSinceUs / 1000)}`,
    nowMs - atMs > days * 86_400_000 && `A lifecycle rule deletes old versions after ${days} days`,
    keepsFew && 'A lifecycle rule keeps only the newest versions',
  ];
  const effect =
    'so some versions of that time may be gone. Their objects are left as they are if that is recorded, and deleted otherwise.';
  return causes.flatMap((cause) => (cause ? `${cause}, ${effect}` : []));
}

function statusOf(task: RestoreTask): RestoreStatus {
  const { state, prefix, mode, expected, failures } = task;
  const counts = countsOf(task);
  const times = { at: timeOf(task.atMs), started_at: timeOf(task.startedMs) };
  return { state, prefix, mode, ...times, expected, counts, failures, error: task.error || null };
}
