/** Works off the queue of `recode-queue.ts`. Tasks take turns, so a large container delays none. */
import { type BackgroundWork, isFailure, messageOf, type RoundProgress } from '#common';
import type { Code } from '#quorum';
import { builtInPolicyOf } from '../blobs/coding-policies.ts';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import type { ObjectService } from '../object-service.ts';
import { isAtHome, regionsOf } from '../regions/bucket-regions.ts';
import { objectTable, versionTable } from '../rows/tables.ts';
import { toVersionRow } from '../versions/version-rows.ts';
import { findMissingCode, recodeObject } from './recode-object.ts';
import type { RecodeTask } from './recode-queue.ts';

type Service = Pick<ObjectService, 'containers' | 'internals'>;

const pageRowsMax = 1_000;
const stepMsMax = 1_000;

/** New objects get the code at once, and stored ones in the background. */
export async function convertContainer(
  { internals: { context, localContainers } }: Service,
  { account, name }: Pick<Container, 'account' | 'name'>,
  code: Code,
): Promise<void> {
  const container = await localContainers.open(account, name);
  const policy = builtInPolicyOf(code);
  context.coding.check(policy);
  const converted = await localContainers.update(container, (present) => {
    if (regionsOf(present) === undefined) return { policy };
    const message = `Bucket ${name} has copies in other regions, so its storage policy cannot change. Transition its objects to a coded storage class instead`;
    throw objectFailure('policy-unavailable', message);
  });
  context.changed.note('created', converted);
  await context.recodes.addContainer(converted);
}

export function recodeWork(service: Service): BackgroundWork {
  const { recodes } = service.internals.context;
  let marker = '';
  /** A task of this round has more to do. */
  let isUnfinished = false;
  let done = 0;
  let progress: RoundProgress | undefined;
  return {
    name: 'erasure coding',
    progress: () => progress,
    step: async (signal) => {
      const [task] = await recodes.list(marker, 1);
      marker = task?.key ?? '';
      if (task === undefined) {
        const outcome = isUnfinished ? 'busy' : 'idle';
        if (!isUnfinished) [done, progress] = [0, undefined];
        isUnfinished = false;
        return outcome;
      }
      try {
        const next = await runTask(service, task, signal);
        await recodes.advance(task, next);
        isUnfinished ||= next !== undefined;
        done += next === undefined ? 1 : next.visited - task.visited;
        progress = { done, unit: 'objects' };
        return 'busy';
      } catch (error) {
        // The end of a multipart upload is awaited by its task alone.
        if (isFailure(error, 'conflict')) return 'busy';
        if (!isFailure(error, 'busy')) throw error;
        progress = { done, unit: 'objects', pausedBecause: messageOf(error) };
        return 'idle';
      }
    },
  };
}

/** Returns what is left of the task. */
async function runTask(
  { containers, internals: { context } }: Service,
  task: RecodeTask,
  signal: AbortSignal,
): Promise<RecodeTask | undefined> {
  if (task.object === '') containers.forget(task.account, task.container);
  const container = await containers.open(task.account, task.container).catch((error: unknown) => {
    if (!isFailure(error, 'missing')) throw error;
  });
  if (container === undefined || !isAtHome(container)) return undefined;
  if (task.object === '') return await visitPage(context, container, { task, signal });
  await recodeUnlessGone(context, container, task);
  return undefined;
}

/** Versions move from the first table to the second, so this order misses none. */
async function visitPage(
  context: ObjectContext,
  container: Container,
  { task, signal }: { readonly task: RecodeTask; readonly signal: AbortSignal },
): Promise<RecodeTask | undefined> {
  const { clock, tables } = context;
  const untilMs = clock.monotonicMs() + stepMsMax;
  const table = task.table || objectTable;
  let { after, visited } = task;
  const range = { table, partition: container.id, marker: after, limit: pageRowsMax };
  const page = await tables.list({ ...range, skippedMax: 16 * pageRowsMax });
  for (const stored of page.entries.flatMap(({ row }) => row ?? [])) {
    const row = toVersionRow(stored);
    if (findMissingCode(context, container, row) !== undefined) {
      const { name: object, versionId = 'null' } = row.info;
      await recodeUnlessGone(context, container, { object, versionId });
    }
    [after, visited] = [stored.sort, visited + 1];
    if (signal.aborted || clock.monotonicMs() >= untilMs) return { ...task, after, visited };
  }
  if (page.more) return { ...task, after: page.stoppedAfter ?? after, visited };
  return table === objectTable ? { ...task, table: versionTable, after: '', visited } : undefined;
}

/** An object that cannot be copied stays as it is. `verify` reports it if it is damaged. */
async function recodeUnlessGone(
  context: ObjectContext,
  container: Container,
  { object, versionId }: Pick<RecodeTask, 'object' | 'versionId'>,
): Promise<void> {
  try {
    await recodeObject(context, { container, name: object }, versionId);
  } catch (error) {
    if (!isFailure(error) || !['missing', 'corrupt', 'invalid'].includes(error.kind)) throw error;
    if (error.kind === 'missing' && error.code !== 'blob-missing') return;
    const facts = { account: container.account, container: container.name, object };
    context.log.warn({ ...facts, reason: messageOf(error) }, 'an object was not erasure-coded');
  }
}
