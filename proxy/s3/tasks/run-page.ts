/**
 * One visit to a task, which checks a batch, works through the stored batch, or lists the next
 * batch.
 */
import { inParallel, isFailure } from '#common';
import type { ObjectTask, TaskItem, TaskProblem, TaskVisit } from '#objects';
import { deleteBucket } from '../operations/bucket/delete-bucket.ts';
import { renderedError } from '../reply/render-error.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { deleteItem } from './delete-item.ts';
import { findTaken } from './find-taken.ts';
import { listBatch } from './list-batch.ts';
import { relocateItem } from './relocate-item.ts';
import { reasons, type TaskPage } from './task-page.ts';
import { findSender, operatorSender, type TaskParts } from './task-requests.ts';

const itemsInFlightMax = 16;
/** No further object is begun after this time, so that other tasks get their share. */
const pageMsMax = 400;
const problemsMax = 10;

export const taskWork = (parts: TaskParts) =>
  parts.objects.tasks.work(parts.objects, (visit, task) => runPage(parts, visit, task));

async function runPage(
  parts: TaskParts,
  visit: TaskVisit,
  stored: ObjectTask,
): Promise<ObjectTask> {
  const { error: _, ...task } = stored;
  // Only a move can leave an object in two places.
  const mayHaveBegun = task.action === 'move' && task.batch.length > 0;
  if (task.isStopping && !mayHaveBegun) return { ...task, state: 'stopped' };
  try {
    const own = await findSender(parts, task);
    if (own === undefined && !mayHaveBegun) return withoutRequester(task);
    const send = own ?? operatorSender(parts, task);
    const { objects } = parts;
    const source = await openBucket(parts, task.account, task);
    const destination = await openBucket(parts, task.account, task.target ?? task);
    const page = { task, source, destination, send, objects, clone: visit.clone };
    if (own === undefined) {
      const next = await workOff({ ...page, task: { ...task, isStopping: true } }, parts, visit);
      return next.state === 'stopped' ? withoutRequester(next) : next;
    }
    if (task.state === 'checking') return await check(page);
    return task.batch.length === 0 ? await listNext(page) : await workOff(page, parts, visit);
  } catch (error) {
    if (isPassing(error)) return waiting(visit, task, error);
    const { code, message } = renderedError(error);
    return failed(task, code, message);
  }
}

async function openBucket(
  { objects }: TaskParts,
  account: string,
  { bucket, containerId }: Pick<ObjectTask, 'bucket' | 'containerId'>,
) {
  const container = await objects.containers.open(account, bucket);
  if (container.id !== containerId) throw new S3Failure('NoSuchBucket');
  return container;
}

async function check(page: TaskPage): Promise<ObjectTask> {
  const { task } = page;
  const { items, cursor } = await listBatch(page);
  if (cursor !== undefined) {
    const taken = await findTaken(page, items);
    const problems = taken.map((key) => problemOf(key, 'TargetExists'));
    return { ...withProblems(task, problems), cursor, total: task.total + items.length };
  }
  if (task.left > 0)
    return failed(task, 'TargetExists', 'Other objects have the new keys, so nothing was changed.');
  if (task.total === 0 && task.action !== 'delete-bucket')
    return failed(task, 'NoSuchKey', "No object has these keys. A folder's key ends with a slash.");
  return { ...task, state: 'running', cursor: { at: 0 } };
}

async function listNext(page: TaskPage): Promise<ObjectTask> {
  const { task, source: container, send } = page;
  const { items: batch, cursor } = await listBatch(page);
  if (cursor !== undefined) return { ...task, batch, cursor };
  if (task.action === 'delete-bucket' && task.left === 0)
    await send({ operation: 'DeleteBucket', container }, async (acting) => {
      acting.need('s3:DeleteBucket', container);
      await deleteBucket(acting.request, acting.services, container);
    });
  return { ...task, state: 'done' };
}

async function workOff(
  page: TaskPage,
  { clock }: TaskParts,
  visit: TaskVisit,
): Promise<ObjectTask> {
  const { task } = page;
  const act = task.target === undefined ? deleteItem : relocateItem;
  const untilMs = clock.monotonicMs() + pageMsMax;
  const open = new Set<TaskItem>(task.batch);
  const problems: TaskProblem[] = [];
  const errors: unknown[] = [];
  let { done } = task;
  await inParallel(task.batch, itemsInFlightMax, async (item) => {
    const isLate = open.size < task.batch.length && clock.monotonicMs() > untilMs;
    if (errors.length > 0 || isLate || visit.isOver()) return;
    try {
      const outcome = await act(page, item);
      if (outcome === 'done' || outcome === 'gone') done += 1;
      else if (outcome !== 'uncounted') problems.push(problemOf(item.key, outcome));
    } catch (error) {
      if (isPassing(error)) return void errors.push(error);
      const { code, message } = renderedError(error);
      problems.push({ key: item.key, code, reason: message });
    }
    open.delete(item);
  });
  const next = { ...withProblems(task, problems), done, batch: [...open] };
  if (task.isStopping && open.size === 0) return { ...next, state: 'stopped' };
  const isStuck = errors.length > 0 && open.size === task.batch.length;
  return isStuck ? waiting(visit, next, errors[0]) : next;
}

/** What a client would retry. An unexpected exception also waits, and the walker reports it. */
const isPassing = (error: unknown): boolean =>
  !isFailure(error) || error.kind === 'bug' || renderedError(error).status === 503;

function waiting(visit: TaskVisit, task: ObjectTask, error: unknown): ObjectTask {
  const { code, message: reason } = renderedError(error);
  // A project's rate limit is no fault of the cloud.
  const isLimit = isFailure(error) && error.code === 'too-many-waiting';
  visit.pause(isLimit ? new S3Failure('SlowDown', { cause: error }) : error);
  return { ...task, error: { code, reason } };
}

const failed = (task: ObjectTask, code: string, reason: string): ObjectTask => ({
  ...task,
  state: 'failed',
  error: { code, reason },
});

const withoutRequester = (task: ObjectTask): ObjectTask =>
  failed(task, 'RequesterGone', 'The user no longer has access to the project.');

const problemOf = (key: string, code: keyof typeof reasons) => ({
  key,
  code,
  reason: reasons[code],
});

const withProblems = (task: ObjectTask, problems: readonly TaskProblem[]): ObjectTask => ({
  ...task,
  left: task.left + problems.length,
  problems: [...task.problems, ...problems].slice(0, problemsMax),
});
