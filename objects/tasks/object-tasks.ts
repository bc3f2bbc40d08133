/** Stores the tasks over many objects, and schedules their pages (DESIGN.md). */
import { hash } from 'node:crypto';
import { Failure, messageOf, sumOf, unlessLate } from '#common';
import type { ObjectContext } from '../context.ts';
import type { PutOutcome } from '../object-service.ts';
import { createRecords, type Records } from '../records.ts';
import {
  type BucketTask,
  BucketWalker,
  type Skipped,
  type Visit,
  type WalkerParts,
} from '../walker/bucket-walker.ts';
import { type CloneObject, cloneObject } from './clone-object.ts';
import { hasEnded, type ObjectTask, parseObjectTask } from './object-task.ts';

export type NewTask = Pick<
  ObjectTask,
  'account' | 'bucket' | 'containerId' | 'action' | 'selection' | 'target' | 'requester'
> & {
  /** How long ago the user chose the objects. */
  readonly ageMs?: number | undefined;
};

export interface TaskVisit extends Pick<Visit, 'isOver' | 'pause'> {
  clone(request: CloneObject): Promise<PutOutcome>;
}

/** Returns the task after one page of its work. */
export type RunPage = (visit: TaskVisit, task: ObjectTask) => Promise<ObjectTask>;

type TaskName = Pick<ObjectTask, 'account' | 'id'>;

const partition = { kind: 'object-task', owner: '' };
const nameOf = ({ account, id }: TaskName) => `${account}/${id}`;
const keptUs = 7 * 86_400_000_000;
const runningMax = 100;
const endedMax = 20;
const selectedKeptMax = 3;
/** A page that takes longer, for a rate limit or a large copy, goes on beside the walker. */
const visitMsMax = 1_000;

export class ObjectTasks {
  private readonly context: ObjectContext;
  private readonly records: Records;
  /** Undefined in a process that runs no tasks. */
  private walker: BucketWalker<ObjectTask> | undefined;
  /**
   * The late page of each account. One page at a time keeps two tasks from moving one object to two
   * places.
   */
  private readonly latePages = new Map<string, Promise<void>>();
  /** When each unfinished task last began a page, by name. */
  private visitedMs = new Map<string, number>();

  constructor(context: ObjectContext) {
    this.context = context;
    this.records = createRecords(context);
  }

  readonly clone: TaskVisit['clone'] = (request) => cloneObject(this.context, request);

  /** An equal request of the same user joins the task while it runs. */
  async start({ ageMs = 0, ...request }: NewTask): Promise<ObjectTask> {
    const { account, containerId, action, selection, target, requester } = request;
    const what = [containerId, action, selection, target, requester?.userId];
    const id = hash('sha256', JSON.stringify(what)).slice(0, 12);
    await this.makeRoom({ account, id });
    const startedUs = this.context.clock.latestUs();
    let task: ObjectTask = {
      ...{ version: 1, id, ...request, selected: selection.length },
      ...{ startedUs, asOfUs: startedUs - ageMs * 1000, state: 'checking', step: 0 },
      ...{ cursor: { at: 0 }, batch: [], total: 0, done: 0, left: 0, problems: [] },
    };
    await this.change(nameOf(task), (present) => {
      if (present !== undefined && !hasEnded(present) && !present.isStopping) task = present;
      return task;
    });
    this.walker?.wake();
    return task;
  }

  /** Lists tasks, oldest first. Without an account, lists the tasks of all accounts. */
  async list(account?: string): Promise<ObjectTask[]> {
    const tasks: ObjectTask[] = [];
    for await (const { text } of this.stored(account === undefined ? '' : `${account}/`))
      tasks.push(parseObjectTask(text));
    return tasks.sort((a, b) => a.startedUs - b.startedUs);
  }

  /** The task ends with its next visit, which completes the moves that have begun. */
  async stop(name: TaskName): Promise<void> {
    await this.change(nameOf(name), (task) =>
      task === undefined || hasEnded(task) ? task : { ...task, isStopping: true },
    );
    this.walker?.wake();
  }

  /** Deletes the record of a task, if the task has ended. */
  forget(name: TaskName): Promise<void> {
    return this.change(nameOf(name), (task) => (task && hasEnded(task) ? undefined : task));
  }

  work(objects: WalkerParts['objects'], runPage: RunPage): BucketWalker<ObjectTask> {
    const { clock, log, observers } = this.context;
    this.walker = new BucketWalker<ObjectTask>(
      { objects, clock, log, observers },
      {
        name: 'object tasks',
        everyMs: 5_000,
        visit: (visit, task) => this.visit(visit, task, runPage),
        queue: {
          list: (skipped) => this.unfinished(skipped),
          read: async ({ key }) => {
            const text = await this.records.find({ ...partition, name: key });
            const task = text === undefined ? undefined : parseObjectTask(text);
            return task && hasEnded(task) ? undefined : task;
          },
          advance: (_, task, next) => this.advance(task, next ?? withoutBucket(task)),
          containerIdOf: (task) => task.containerId,
          progress: (tasks) => ({
            done: sumOf(tasks.map(({ done, left }) => done + left)),
            total: sumOf(tasks.map(({ total }) => total)),
            unit: 'objects',
          }),
        },
      },
    );
    return this.walker;
  }

  /** Called at the end of the process, after the walker has stopped. */
  async settled(): Promise<void> {
    await Promise.all(this.latePages.values());
  }

  private async visit(visit: Visit, task: ObjectTask, runPage: RunPage): Promise<ObjectTask> {
    const { context, latePages } = this;
    if (latePages.has(task.account)) return task;
    this.visitedMs.set(nameOf(task), context.clock.monotonicMs());
    const page = runPage({ ...visit, clone: this.clone }, task);
    const next = await unlessLate(context.clock, visitMsMax, page);
    if (next !== undefined) return next;
    const stored = page
      .then((late) => this.advance(task, late))
      .catch((error: unknown) => {
        const facts = { task: task.id, reason: messageOf(error) };
        context.log.warn(facts, 'a page of an object task failed, and will be repeated');
      })
      .finally(() => {
        latePages.delete(task.account);
        this.walker?.wake();
      });
    latePages.set(task.account, stored);
    return task;
  }

  /** Stores the outcome of a page, unless another process has stored that page already. */
  private advance(task: ObjectTask, next: ObjectTask): Promise<void> {
    return this.change(nameOf(task), (present) => {
      if (present?.startedUs !== task.startedUs || present.step !== task.step) return present;
      const isStopping = present.isStopping === true || next.isStopping === true;
      const stepped = { ...next, step: task.step + 1, isStopping };
      if (!hasEnded(next)) return stepped;
      const selection = next.selection.slice(0, selectedKeptMax);
      return { ...stepped, selection, batch: [], endedUs: this.context.clock.latestUs() };
    });
  }

  private async makeRoom({ account, id }: TaskName): Promise<void> {
    const others = (await this.list(account)).filter((task) => task.id !== id);
    const ended = others.filter(hasEnded);
    if (others.length - ended.length >= runningMax) {
      const message = `The project has ${runningMax} unfinished tasks. Wait for one, or stop one`;
      throw new Failure('conflict', 'too-many-tasks', message);
    }
    for (const task of ended.slice(0, -endedMax)) await this.forget(task);
  }

  /**
   * The tasks that have waited longest come first, or a task with late pages would always take its
   * project's only visit. Also deletes the tasks that ended long ago.
   */
  private async *unfinished(skipped: Skipped): AsyncIterable<BucketTask> {
    const tasks: BucketTask[] = [];
    for await (const { name: key, text } of this.stored(''))
      try {
        const task = parseObjectTask(text);
        if (!hasEnded(task))
          tasks.push({ key, bucket: { account: task.account, name: task.bucket } });
        else if (this.context.clock.earliestUs() - (task.endedUs ?? 0) > keptUs)
          await this.forget(task);
      } catch (error) {
        skipped(`the object task ${key}`, error);
      }
    const visitedMsOf = ({ key }: BucketTask) => this.visitedMs.get(key) ?? -1;
    this.visitedMs = new Map(tasks.map((task) => [task.key, visitedMsOf(task)]));
    yield* tasks.sort((a, b) => visitedMsOf(a) - visitedMsOf(b));
  }

  private async *stored(prefix: string) {
    for (let after = prefix, more = true; more;) {
      const page = await this.records.list(partition, { after, limit: 25 });
      const own = page.entries.filter(({ name }) => name.startsWith(prefix));
      yield* own;
      [after, more] = [own.at(-1)?.name ?? after, page.more && own.length === page.entries.length];
    }
  }

  private change(name: string, next: (present?: ObjectTask) => ObjectTask | undefined) {
    const encoded = (text: string | undefined) => {
      const task = next(text === undefined ? undefined : parseObjectTask(text));
      return task && JSON.stringify(task);
    };
    return this.records.update({ ...partition, name }, encoded, { frees: true });
  }
}

function withoutBucket(task: ObjectTask): ObjectTask {
  if (task.action === 'delete-bucket') return { ...task, state: 'done' };
  const error = { code: 'NoSuchBucket', reason: `Bucket ${task.bucket} was deleted meanwhile.` };
  return { ...task, state: 'failed', error };
}
