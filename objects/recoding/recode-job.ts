/**
 * One visit to a task of `recode-queue.ts`. A pass over a container skips what does not fit, since
 * smaller objects may make room for it. The pass is repeated while the space of converted objects
 * is being freed.
 */
import { isFailure, messageOf } from '#common';
import type { ObjectContext } from '../context.ts';
import { isAtHome } from '../regions/bucket-regions.ts';
import { objectTable, versionTable } from '../rows/tables.ts';
import { toVersionRow } from '../versions/version-rows.ts';
import type { Visit } from '../walker/bucket-walker.ts';
import { noHeadroom } from '../walker/headroom.ts';
import { findMissingLayout, recodeObject } from './recode-object.ts';
import { newPass, type RecodeTask } from './recode-queue.ts';

const pageRowsMax = 1_000;
const visitMsMax = 1_000;
/** Compaction frees the space of a deleted blob. */
const compactionMs = 120_000;

/** Returns what is left of the task. */
export async function visitRecodeTask(
  context: ObjectContext,
  visit: Visit,
  task: RecodeTask,
): Promise<RecodeTask | undefined> {
  if (!isAtHome(visit.container)) return undefined;
  if (task.object === '')
    return await visitPage(context, visit, task.passedUs === 0 ? task : { ...task, ...newPass });
  const outcome = await recode(context, visit, task);
  if (outcome === 'tooLarge')
    visit.skipped(`${task.container}/${task.object}`, noHeadroom('Its coded copy does not fit'));
  return outcome === 'tooLarge' || outcome === 'changing' ? task : undefined;
}

/** Versions move from the first table to the second, so this order misses none. */
async function visitPage(context: ObjectContext, visit: Visit, task: RecodeTask) {
  const { clock, tables, recodes } = context;
  const { container } = visit;
  const untilMs = clock.monotonicMs() + visitMsMax;
  const next = { ...task, table: task.table || objectTable };
  const range = { table: next.table, partition: container.id, marker: task.after };
  const page = await tables.list({ ...range, limit: pageRowsMax, skippedMax: 16 * pageRowsMax });
  for (const stored of page.entries.flatMap(({ row }) => row ?? [])) {
    const row = toVersionRow(stored);
    if (findMissingLayout(context, container, row) !== undefined) {
      const version = { object: row.info.name, versionId: row.info.versionId ?? 'null' };
      const outcome = await recode(context, visit, version);
      if (outcome === 'rewritten') next.rewrittenUs = clock.latestUs();
      else if (outcome === 'changing')
        await recodes.addObject(container, { ...version, blobId: row.blobs[0]?.id ?? '' });
      else if (outcome !== 'unneeded') next[outcome] += 1;
    }
    [next.after, next.visited] = [stored.sort, next.visited + 1];
    if (visit.isOver() || clock.monotonicMs() >= untilMs) return next;
  }
  if (page.more) return { ...next, after: page.stoppedAfter ?? next.after };
  if (next.table === objectTable) return { ...next, table: versionTable, after: '' };
  return endPass(context, visit, next);
}

function endPass({ clock, log, settings }: ObjectContext, visit: Visit, task: RecodeTask) {
  const { account, container, shared, tooLarge, unreadable } = task;
  const nowUs = clock.latestUs();
  const freedUs = task.rewrittenUs + (settings.blobDeleteDelayMs + compactionMs) * 1000;
  if (tooLarge > 0 && nowUs < freedUs) {
    visit.pause(noHeadroom(`Until old copies are freed, ${tooLarge} objects do not fit`));
    return { ...task, passedUs: nowUs };
  }
  if (shared + tooLarge + unreadable === 0) return undefined;
  const facts = { account, container, shared, tooLarge, unreadable };
  log.warn(facts, 'the conversion of a bucket has ended, and has left some objects as they were');
  return { ...task, passedUs: nowUs, endedUs: nowUs };
}

async function recode(
  context: ObjectContext,
  { container }: Visit,
  { object, versionId }: Pick<RecodeTask, 'object' | 'versionId'>,
) {
  try {
    return await recodeObject(context, { container, name: object }, versionId);
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.code === 'no-headroom') return 'tooLarge';
    // A separate task waits for the completion of the object's upload, or for a newer write.
    if (error.kind === 'conflict') return 'changing';
    if (error.kind === 'missing' && error.code !== 'blob-missing') return 'unneeded';
    if (!['missing', 'corrupt', 'invalid'].includes(error.kind)) throw error;
    // `verify` reports the object if it is damaged.
    const facts = { account: container.account, container: container.name, object };
    context.log.warn({ ...facts, reason: messageOf(error) }, 'an object was not converted');
    return 'unreadable';
  }
}
