/**
 * What remains to be erasure-coded: containers whose policy has changed, and single objects that
 * were written as replicas. A lost task costs only space.
 */
import { type Clock, type Logger, messageOf, type RoundProgress, sumOf } from '#common';
import type { RowRef, RowValue, StoredRow, Tables } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { listAll } from '../rows/list-all.ts';
import type { BucketTask, Skipped, TaskQueue } from '../walker/bucket-walker.ts';

export interface RecodeTask {
  /** The sort key of the task's row. */
  readonly key: string;
  readonly account: string;
  readonly container: string;
  /** Empty for a whole container. */
  readonly object: string;
  readonly versionId: string;
  /**
   * For a whole container: the table and the last row that were visited, and the number of rows.
   */
  readonly table: string;
  readonly after: string;
  readonly visited: number;
  /** Distinguishes a conversion from an earlier conversion of the same container. */
  readonly queuedUs: number;
  /** The rows of this pass that stay as they are, by the reason. */
  readonly shared: number;
  readonly tooLarge: number;
  readonly unreadable: number;
  /** When an object was last rewritten. Its space is freed later. */
  readonly rewrittenUs: number;
  /**
   * When the pass ended. Another pass follows unless the task has ended too. Both times are 0 until
   * then.
   */
  readonly passedUs: number;
  readonly endedUs: number;
}

export const newPass = {
  table: '',
  after: '',
  visited: 0,
  shared: 0,
  tooLarge: 0,
  unreadable: 0,
  passedUs: 0,
};

const rows = { table: 'object-duty', partition: 'recode' };
const refOf = (key: string): RowRef => ({ ...rows, sort: key });
export const keyOf = ({ id }: Container): string => `container ${id}`;
const blank = { ...newPass, object: '', versionId: '', queuedUs: 0, rewrittenUs: 0, endedUs: 0 };
const keptUs = 7 * 86_400_000_000;

export class RecodeQueue implements TaskQueue<RecodeTask> {
  private readonly clock: Clock;
  private readonly tables: Tables;
  private readonly log: Logger;

  constructor({ tables, clock, log }: { tables: Tables; clock: Clock; log: Logger }) {
    this.clock = clock;
    this.tables = tables;
    this.log = log;
  }

  /** Starts a running conversion again from the beginning. */
  async addContainer(container: Container): Promise<void> {
    const { account, name, modifiedUs: queuedUs } = container;
    await this.put({ ...blank, key: keyOf(container), account, container: name, queuedUs });
  }

  /** Never fails, because the object is stored already. */
  async addObject(
    { account, name: container }: Container,
    { blobId, ...named }: { blobId: string; object: string; versionId: string },
  ): Promise<void> {
    try {
      await this.put({ ...blank, ...named, key: `object ${blobId}`, account, container });
    } catch (error) {
      const facts = { account, container, object: named.object, reason: messageOf(error) };
      this.log.warn(facts, 'an object stays replicated until its bucket is converted again');
    }
  }

  async find(key: string): Promise<RecodeTask | undefined> {
    const row = await this.tables.get(refOf(key));
    return row && decodeTask(row);
  }

  /** Also deletes the tasks that ended long ago. */
  async *list(skipped: Skipped): AsyncIterable<BucketTask> {
    for await (const row of listAll(this.tables, rows))
      try {
        const task = decodeTask(row);
        const listed = { key: task.key, bucket: { account: task.account, name: task.container } };
        if (task.endedUs === 0) yield listed;
        else if (this.clock.earliestUs() - task.endedUs > keptUs)
          await this.advance(listed, task, undefined);
      } catch (error) {
        skipped(`the conversion of ${row.sort}`, error);
      }
  }

  async read({ key }: Pick<BucketTask, 'key'>): Promise<RecodeTask | undefined> {
    const task = await this.find(key);
    return task?.endedUs === 0 ? task : undefined;
  }

  containerIdOf({ key, object }: RecodeTask): string | undefined {
    return object === '' ? key.split(' ')[1] : undefined;
  }

  progress(tasks: readonly RecodeTask[]): RoundProgress {
    return { done: sumOf(tasks.map(({ visited }) => visited)), unit: 'objects' };
  }

  /** Replaces or ends the task, unless it was cancelled or started again meanwhile. */
  async advance({ key }: Pick<BucketTask, 'key'>, task: RecodeTask, next: RecodeTask | undefined) {
    await this.tables.update(
      refOf(key),
      (present) => {
        if (present === undefined || decodeTask(present).queuedUs !== task.queuedUs) return 'keep';
        return next === undefined ? 'delete' : encodeTask(next);
      },
      { frees: true },
    );
  }

  private async put(task: RecodeTask): Promise<void> {
    await this.tables.put(refOf(task.key), encodeTask(task), { frees: true });
  }
}

function encodeTask({ key: _, ...fields }: RecodeTask): RowValue {
  return jsonRowValue('d', fields);
}

function decodeTask({ sort, meta }: StoredRow): RecodeTask {
  const row = new JsonRow('d', meta);
  // Release 0.5.0 does not write these fields.
  const added = (name: string) => (row.has(name) ? row.number(name) : 0);
  return {
    key: sort,
    account: row.text('account'),
    container: row.text('container'),
    object: row.text('object'),
    versionId: row.text('versionId'),
    table: row.text('table'),
    after: row.text('after'),
    visited: row.number('visited'),
    queuedUs: row.number('queuedUs'),
    shared: added('shared'),
    tooLarge: added('tooLarge'),
    unreadable: added('unreadable'),
    rewrittenUs: added('rewrittenUs'),
    passedUs: added('passedUs'),
    endedUs: added('endedUs'),
  };
}
