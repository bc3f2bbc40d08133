/**
 * Copies or moves one object of a task. Each step can be repeated after a crash:
 *
 * 1. Read the source. If it is gone, the move is complete, or a client has deleted it.
 * 2. Write the copy with its mark, unless the key is taken. A copy with that mark is kept.
 * 3. For a move, delete the source, unless a client has changed it since step 1. If only its tags,
 *    ACL or lock have changed, begin again.
 *
 * Step 2 checks the rights of the whole move, so the task's own copy commits the move: the rest is
 * done whatever has become of those rights.
 */
import { isFailure } from '#common';
import { isLocked, keepsLocks, type ObjectInfo, type TaskItem } from '#objects';
import { authorizeCopy } from './authorize-copy.ts';
import { classify, isOwnCopy } from './copy-mark.ts';
import { deleteCurrent } from './delete-item.ts';
import { targetKey } from './selection.ts';
import {
  findInfo,
  hasChanged,
  type Outcome,
  strictConditionsFor,
  type TaskPage,
} from './task-page.ts';
import { writeCopy } from './write-copy.ts';

const attemptsMax = 5;

export async function relocateItem(page: TaskPage, item: TaskItem, attempt = 1): Promise<Outcome> {
  const { task, source, destination, send } = page;
  const key = targetKey(task, item.key);
  const info = await findInfo(page, source, item.key);
  if (info === undefined)
    return await send(
      { operation: 'HeadObject', container: source, key: item.key },
      async (acting) => {
        acting.need('s3:GetObject', source, { key: item.key });
        return 'gone' as const;
      },
    );
  if (isOwnCopy(page, info)) return 'uncounted';
  const found = key === '' ? undefined : await findInfo(page, destination, key);
  const isBegun = found && isOwnCopy(page, found) && classify(page, info, found) !== 'other';
  if (task.isStopping && !isBegun) return 'uncounted';
  const granted: TaskPage = {
    ...page,
    send: (request, work) => send({ ...request, isGranted: true }, work),
  };
  const isMove = task.action === 'move';
  const outcome = await ensureCopy(isMove && isBegun ? granted : page, item, info, found);
  if (!isMove || outcome !== 'done') return outcome;
  const deletion = await deleteCurrent(granted, source, info, strictConditionsFor(info));
  const isFinal = deletion !== 'SourceChanged' || attempt === attemptsMax;
  return isFinal ? deletion : await relocateItem(page, item, attempt + 1);
}

/** `found` is the object that has the new key. */
async function ensureCopy(
  page: TaskPage,
  item: TaskItem,
  info: ObjectInfo,
  found: ObjectInfo | undefined,
): Promise<Outcome> {
  const { task, source, destination, send } = page;
  const key = targetKey(task, item.key);
  // The marker of a folder whose objects go to the top of the bucket needs no successor.
  const needsCopy = key !== '' || info.size > 0;
  const present = found && classify(page, info, found);
  const isMove = task.action === 'move';
  const copying = send({ operation: 'CopyObject', container: destination, key }, async (acting) => {
    authorizeCopy(page, info, acting);
    if (hasChanged(page, item, info)) return 'SourceChanged';
    if (present === 'other' && !page.replaces) return 'TargetExists';
    if (isMove && isLocked(info, acting.request.clock) && !keepsLocks(destination.system))
      return 'ObjectLocked';
    if (present === 'copy' || !needsCopy) return 'done';
    const conditions = found === undefined ? { ifNoneMatch: ['*'] } : strictConditionsFor(found);
    const subject = { by: acting.request, container: destination, key };
    await acting.services.notifier.creating(subject, 'ObjectCreated:Copy', () =>
      writeCopy({ page, acting, info, conditions }),
    );
    return 'done';
  });
  return await copying.catch(async (error: unknown): Promise<Outcome> => {
    if (!isFailure(error)) throw error;
    if (error.code === 'condition-failed') {
      // Another member may be at the same page.
      const winner = await findInfo(page, destination, key);
      return winner && classify(page, info, winner) === 'copy' ? 'done' : 'TargetExists';
    }
    const now = await findInfo(page, source, item.key);
    if (now?.modifiedUs === info.modifiedUs) throw error;
    return now === undefined ? 'gone' : 'SourceChanged';
  });
}
