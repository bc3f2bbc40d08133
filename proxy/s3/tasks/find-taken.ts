/** Looks for objects that are in the way of a task, before it changes anything. */
import { inParallel } from '#common';
import type { TaskItem } from '#objects';
import { classify } from './copy-mark.ts';
import { targetKey } from './selection.ts';
import { findInfo, readsInFlightMax, type TaskPage } from './task-page.ts';

/** The new keys of these items that other objects have. */
export async function findTaken(page: TaskPage, items: readonly TaskItem[]): Promise<string[]> {
  const { task, source, destination } = page;
  const taken: string[] = [];
  if (await mayCollide(page, items))
    await inParallel(items, readsInFlightMax, async (item) => {
      const key = targetKey(task, item.key);
      const found = key === '' ? undefined : await findInfo(page, destination, key);
      const info = found && (await findInfo(page, source, item.key));
      if (found && info && classify(page, info, found) === 'other') taken.push(key);
    });
  return taken.sort();
}

/** A user who may not list the destination learns of each taken key only by trying to write it. */
async function mayCollide(page: TaskPage, items: readonly TaskItem[]): Promise<boolean> {
  const { task, destination: container, send } = page;
  const entry = task.selection[task.cursor.at];
  if (task.target === undefined || entry === undefined || items.length === 0) return false;
  const prefix = entry.isFolder ? targetKey(task, entry.key) : task.target.to;
  const query = { 'list-type': '2', prefix };
  return await send({ operation: 'ListObjectsV2', container, query }, async (acting) => {
    if (!acting.may('s3:ListBucket', container)) return false;
    const { entries } = await page.objects.containers.list(container, { prefix, limit: 1 });
    return entries.length > 0;
  });
}
