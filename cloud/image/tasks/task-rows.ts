/** Tasks, the client's view of imports. An operation does the work and records the result. */
import type { SourceObject } from '#core/api';
import type { ImageCore, Tx } from '../core.ts';
import { conflict } from '../failures.ts';
import { refuseSigned } from '../images/changing.ts';
import { findImage } from '../images/records.ts';
import type { TaskRow } from '../tables.ts';

export interface ImportSource {
  readonly method: string;
  readonly uri?: string;
  readonly object?: SourceObject;
  readonly sha512?: string;
}

export interface NewTask {
  readonly type: 'api_image_import' | 'import' | 'location_import';
  readonly owner: string | null;
  readonly imageId: string;
  readonly userId: string;
  readonly requestId: string;
  readonly input: unknown;
  readonly source: ImportSource;
}

/** Creates the task and its operation in one transaction. */
export async function startTask(core: ImageCore, tx: Tx, task: NewTask): Promise<TaskRow> {
  if (await hasActiveTask(tx, task.imageId)) throw conflict('Image has active task');
  const image = await findImage(core, task.imageId, { projectId: undefined, db: tx });
  if (image?.content_id === null) refuseSigned(image);
  const nowUs = core.nowUs();
  const row: TaskRow = {
    id: core.newId(),
    type: task.type,
    status: 'processing',
    owner: task.owner,
    image_id: task.imageId,
    user_id: task.userId,
    request_id: task.requestId,
    input: JSON.stringify(task.input),
    result: null,
    message: '',
    created_at_us: nowUs,
    updated_at_us: nowUs,
    expires_at_us: null,
  };
  await tx.insertInto('image_task').values(row).execute();
  await core.operations.start(
    {
      workflow: 'image.import',
      input: { taskId: row.id, imageId: task.imageId, ...task.source },
      projectId: task.owner ?? undefined,
      userId: task.userId,
      requestId: task.requestId,
      resource: { type: 'image', id: task.imageId },
    },
    tx,
  );
  return row;
}

export async function hasActiveTask(tx: Tx, imageId: string): Promise<boolean> {
  const present = await tx
    .selectFrom('image_task')
    .select('id')
    .where('image_id', '=', imageId)
    .where('status', 'in', ['pending', 'processing'])
    .executeTakeFirst();
  return present !== undefined;
}

/** A finished task never changes, so a cancellation after success has no effect. */
export async function endTask(
  core: ImageCore,
  tx: Tx,
  id: string,
  outcome: {
    readonly status: 'success' | 'failure';
    readonly result?: unknown;
    readonly message?: string;
  },
): Promise<void> {
  const nowUs = core.nowUs();
  await tx
    .updateTable('image_task')
    .set({
      status: outcome.status,
      result: outcome.result === undefined ? null : JSON.stringify(outcome.result),
      message: outcome.message ?? '',
      updated_at_us: nowUs,
      expires_at_us: nowUs + core.settings.taskLifetimeS * 1_000_000,
    })
    .where('id', '=', id)
    .where('status', 'in', ['pending', 'processing'])
    .execute();
}

export async function removeExpiredTasks(core: ImageCore): Promise<void> {
  await core.db
    .deleteFrom('image_task')
    .where('expires_at_us', '<=', core.clock.earliestUs())
    .execute();
}
