/** Previews, starts and follows the restore of a bucket. Arguments and results are plain data. */
import {
  type Container,
  checkRestorable,
  type ObjectService,
  planRestore,
  type RestoreChange,
  type RestoreScope,
  type RestoreTask,
} from '#objects';
import { documentOf } from '../s3/config/bucket-document.ts';
import { lifecycleDocument } from '../s3/config/lifecycle.ts';
import type { BucketPath } from './bucket-admin.ts';

type Action = RestoreChange['action'];

export interface RestorePreview {
  readonly examined: number;
  readonly counts: Readonly<Record<Action, number>>;
  /** Of the new versions. Quotas count them, although they share the stored data. */
  readonly bytes: number;
  /** The first changes of each kind. */
  readonly examples: readonly { readonly key: string; readonly action: Action }[];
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
const previewMsMax = 500;
const timeOf = (ms: number) => new Date(ms).toISOString();

export function bucketRestores(service: ObjectService) {
  const { restores, clock } = service.internals.context;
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
      checkRestorable(container, scope, nowMs);
      const warnings = scope.mode === 'revert' ? gapsIn(container, scope.atMs, nowMs) : [];
      return { ...(await previewPages(service, container, { ...scope, after })), warnings };
    },
    start: async (path: BucketPath, scope: RestoreScope, expected: number) =>
      statusOf(await restores.start(await open(path), scope, expected)),
    cancel: async (path: BucketPath) => {
      await restores.cancel(await open(path));
      return await show(path);
    },
  };
}

async function previewPages(
  service: ObjectService,
  container: Container,
  request: RestoreScope & { readonly after: string },
): Promise<Omit<RestorePreview, 'warnings'>> {
  const { clock } = service.internals.context;
  const untilMs = clock.monotonicMs() + previewMsMax;
  const counts = { undelete: 0, revert: 0, delete: 0 };
  const examples: { key: string; action: Action }[] = [];
  let [examined, bytes] = [0, 0];
  let after: string | undefined = request.after;
  do {
    const page = await planRestore(service, container, { ...request, after, startedMs: Infinity });
    for (const { name: key, action, wanted } of page.changes) {
      if (counts[action]++ < examplesMax) examples.push({ key, action });
      bytes += wanted?.size ?? 0;
    }
    examined += page.names;
    after = page.next;
  } while (after !== undefined && clock.monotonicMs() < untilMs);
  return { examined, counts, bytes, examples, next: after ?? null };
}

/** An object whose version of that time is gone looks as if it had been created later. */
function gapsIn(container: Container, atMs: number, nowMs: number): string[] {
  const { versioningSinceUs = 0, createdUs } = container;
  const rules = documentOf(lifecycleDocument, container) ?? [];
  const days = Math.min(...rules.flatMap((rule) => (rule.enabled && rule.noncurrentDays) || []));
  const keepsFew = rules.some((rule) => rule.enabled && rule.noncurrentDays === 0);
  const causes = [
    versioningSinceUs > Math.max(atMs * 1000, createdUs) &&
      `Versioning was enabled at ${timeOf(versioningSinceUs / 1000)}`,
    nowMs - atMs > days * 86_400_000 && `A lifecycle rule deletes old versions after ${days} days`,
    keepsFew && 'A lifecycle rule keeps only the newest versions',
  ];
  const effect = 'so some versions of that time may be gone. Their objects would be deleted.';
  return causes.flatMap((cause) => (cause ? `${cause}, ${effect}` : []));
}

function statusOf(task: RestoreTask): RestoreStatus {
  const { state, prefix, mode, expected, counts, failures } = task;
  const times = { at: timeOf(task.atMs), started_at: timeOf(task.startedMs) };
  return { state, prefix, mode, ...times, expected, counts, failures, error: task.error || null };
}
