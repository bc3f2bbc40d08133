/**
 * Previews, starts and runs restores. A container has at most one restore, running or recently
 * ended.
 */
import { sumOf } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { createRecords, type Records } from '../records.ts';
import { type BucketTask, BucketWalker, type Skipped } from '../walker/bucket-walker.ts';
import { planRestore, type RestorePage, type RestoreScope } from './plan-restore.ts';
import { type RestoreParts, restorePage } from './restore-job.ts';
import {
  checkRestorable,
  countsOf,
  noCounts,
  parseRestoreTask,
  type RestoreTask,
  refused,
} from './restore-tasks.ts';

const partition = { kind: 'bucket-restore', owner: '' };
const keyOf = (name: string) => ({ ...partition, name });
const keptMs = 7 * 86_400_000;
const previewMsMax = 500;

export class Restores {
  private readonly context: ObjectContext;
  private readonly records: Records;
  /** Undefined in a process that runs no restores. */
  private walker: BucketWalker<RestoreTask> | undefined;

  constructor(context: ObjectContext) {
    this.context = context;
    this.records = createRecords(context);
  }

  /** Yields the plans of the pages that follow `after`, for a short time. */
  async *preview(container: Container, scope: RestoreScope, after: string) {
    const { clock } = this.context;
    checkRestorable(container, scope, this.nowMs());
    const untilMs = clock.monotonicMs() + previewMsMax;
    let page: RestorePage | undefined;
    do {
      const request = { ...scope, after: page?.next ?? after, startedMs: Number.POSITIVE_INFINITY };
      page = await planRestore(this.context, container, request);
      yield page;
    } while (page.next !== undefined && clock.monotonicMs() < untilMs);
  }

  async start(container: Container, scope: RestoreScope, expected: number): Promise<RestoreTask> {
    const { account, name: bucket, id: containerId } = container;
    const { prefix, mode, atMs } = scope;
    const startedMs = this.nowMs();
    checkRestorable(container, scope, startedMs);
    let task: RestoreTask = {
      version: 1,
      account,
      bucket,
      containerId,
      prefix,
      mode,
      atMs,
      startedMs,
      expected,
      state: 'running',
      after: '',
      counts: noCounts,
      failures: [],
      error: '',
    };
    await this.change(containerId, (present) => {
      if (present?.state !== 'running') return task;
      if (present.prefix !== prefix || present.mode !== mode || present.atMs !== atMs)
        throw refused(
          `Another restore of bucket ${bucket} is running. Follow it with \`pileus bucket restore ${bucket}\`, or add --cancel`,
        );
      task = present;
      return present;
    });
    this.walker?.wake();
    return task;
  }

  async find({ id }: Pick<Container, 'id'>): Promise<RestoreTask | undefined> {
    const text = await this.records.find(keyOf(id));
    return text === undefined ? undefined : parseRestoreTask(text);
  }

  /** If another member is in the middle of a page, it finishes that page and counts it later. */
  async cancel({ id, name }: Container): Promise<void> {
    await this.change(id, (present) => {
      if (present?.state !== 'running') throw refused(`No restore of bucket ${name} is running`);
      return { ...present, state: 'cancelled', endedMs: this.nowMs() };
    });
    await this.walker?.interrupt(id);
  }

  work(parts: RestoreParts): BucketWalker<RestoreTask> {
    const { context } = this;
    this.walker = new BucketWalker<RestoreTask>(
      {
        objects: parts.objects,
        clock: context.clock,
        log: context.log,
        observers: context.observers,
      },
      {
        name: 'bucket restore',
        everyMs: 5_000,
        visit: (visit, task) => restorePage({ ...parts, ...visit, context }, task),
        queue: {
          list: (skipped) => this.running(skipped),
          read: ({ key: id }) =>
            this.find({ id }).then((task) => (task?.state === 'running' ? task : undefined)),
          advance: (_, task, next) => this.advance(task, next),
          containerIdOf: (task) => task.containerId,
          progress: (tasks) => ({
            done: sumOf(tasks.flatMap((task) => Object.values(countsOf(task)))),
            total: sumOf(tasks.map((task) => task.expected)),
            unit: 'objects',
          }),
        },
      },
    );
    return this.walker;
  }

  /** Replaces or deletes a task, unless another process has advanced or replaced it. */
  async advance(task: RestoreTask, next: RestoreTask | undefined): Promise<void> {
    await this.change(task.containerId, (present) => {
      if (present?.startedMs !== task.startedMs || present.after !== task.after) return present;
      if (present.state === 'running' || next?.state !== 'running') return next;
      if (present.state === 'done') return present;
      return { ...next, state: 'cancelled', endedMs: present.endedMs ?? this.nowMs() };
    });
  }

  /** Also deletes the tasks that ended long ago. */
  private async *running(skipped: Skipped): AsyncIterable<BucketTask> {
    for (let after = '', more = true; more;) {
      const page = await this.records.list(partition, { after, limit: 100 });
      for (const { name: key, text } of page.entries)
        try {
          const task = parseRestoreTask(text);
          if (task.state === 'running')
            yield { key, bucket: { account: task.account, name: task.bucket } };
          else if (this.context.clock.earliestUs() / 1000 - (task.endedMs ?? 0) > keptMs)
            await this.advance(task, undefined);
        } catch (error) {
          skipped(`the restore of the bucket with the ID ${key}`, error);
        }
      [after, more] = [page.entries.at(-1)?.name ?? after, page.more];
    }
  }

  private nowMs(): number {
    return Math.floor(this.context.clock.latestUs() / 1000);
  }

  private change(id: string, next: (present?: RestoreTask) => RestoreTask | undefined) {
    const encoded = (text: string | undefined) => {
      const task = next(text === undefined ? undefined : parseRestoreTask(text));
      return task && JSON.stringify(task);
    };
    return this.records.update(keyOf(id), encoded, { frees: true });
  }
}
