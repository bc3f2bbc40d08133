/**
 * Carries out one page of a restore. It may be repeated after a crash or by another member, because
 * each write requires the version that its plan saw to be current.
 */
import { inParallel, isFailure, isInFuture, messageOf } from '#common';
import type { Container, ContainerService } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { DeleteOutcome, ObjectOperations, ObjectRef, PutOutcome } from '../object-service.ts';
import type { QuotaService } from '../quotas/quota-service.ts';
import { objectOfSize, withClaim } from '../quotas/quota-service.ts';
import type { Visit } from '../walker/bucket-walker.ts';
import { planRestore, type RestoreChange } from './plan-restore.ts';
import { reinstateVersion } from './reinstate-version.ts';
import { checkRestorable, countsOf, noCounts, type RestoreTask } from './restore-tasks.ts';

export interface RestoreParts {
  readonly objects: {
    readonly objects: ObjectOperations;
    readonly containers: ContainerService;
    readonly quotas: QuotaService;
  };
  /** `creating` and `deleting` run a write, and announce it. */
  creating(ref: ObjectRef, write: () => Promise<PutOutcome>): Promise<unknown>;
  deleting(ref: ObjectRef, remove: () => Promise<DeleteOutcome>): Promise<unknown>;
}

type Restoring = RestoreParts & Visit & { readonly context: ObjectContext };

const writesInFlightMax = 32;
/** A longer wait is left to a later round. */
const sleepMsMax = 1_000;
const failuresMax = 10;
const failingKinds = ['missing', 'corrupt', 'invalid', 'conflict'];

/** A failure stays in the task, for the command that follows the restore. */
export async function restorePage(restoring: Restoring, task: RestoreTask): Promise<RestoreTask> {
  const { clock } = restoring.context;
  // The restore's own versions are recognized by their later time, and undone by that time. The
  // member that started the restore may have a faster clock.
  while (!isInFuture(clock, task.startedMs * 1000)) {
    const earlyMs = task.startedMs + 1 - Math.floor(clock.latestUs() / 1000);
    if (earlyMs <= 0) break;
    if (earlyMs > sleepMsMax) return task;
    await clock.sleep(earlyMs);
  }
  try {
    checkRestorable(restoring.container, task, task.startedMs);
    const first = await applyPage(restoring, task);
    // The conflicting write may be this restore's own, from before a crash. A new plan shows that.
    const hasConflict = first.counts.superseded > task.counts.superseded;
    const next = hasConflict ? await applyPage(restoring, task) : first;
    return next.state === 'done' ? { ...next, endedMs: Math.floor(clock.latestUs() / 1000) } : next;
  } catch (error) {
    restoring.pause(error);
    return { ...task, error: messageOf(error) };
  }
}

async function applyPage(restoring: Restoring, task: RestoreTask): Promise<RestoreTask> {
  const { context, container } = restoring;
  const { changes, unrestorable, next } = await planRestore(context, container, task);
  const outcomes = { ...noCounts };
  const failures = [...task.failures, ...unrestorable];
  const errors: unknown[] = [];
  let isComplete = true;
  await inParallel(changes, writesInFlightMax, async (change) => {
    const { name, action, state } = change;
    try {
      if (state === 'open' && (errors.length > 0 || restoring.isOver())) isComplete = false;
      else {
        if (state === 'open') await apply(restoring, container, change);
        outcomes[state === 'superseded' ? state : action]++;
      }
    } catch (error) {
      if (!isFailure(error) || !failingKinds.includes(error.kind)) errors.push(error);
      else if (error.code === 'container-missing') errors.push(error);
      else if (error.code === 'condition-failed') outcomes.superseded++;
      else failures.push({ name, reason: error.message });
    }
  });
  outcomes.failed = failures.length - task.failures.length;
  const stopped = { ...task, unfinished: { after: task.after, counts: outcomes }, error: '' };
  if (errors.length > 0) {
    restoring.pause(errors[0]);
    return { ...stopped, error: messageOf(errors[0]) };
  }
  if (!isComplete) return stopped;
  const { unfinished: _, ...finished } = { ...stopped, counts: countsOf(stopped) };
  const state = next === undefined ? 'done' : 'running';
  return {
    ...finished,
    state,
    after: next ?? task.after,
    failures: failures.slice(0, failuresMax),
  };
}

async function apply(
  { context, objects: service, creating, deleting }: Restoring,
  container: Container,
  { name, wanted, current: ifCurrent }: RestoreChange,
): Promise<unknown> {
  const ref = { container, name };
  if (wanted === undefined)
    return await deleting(ref, () => service.objects.delete(ref, { ifCurrent }));
  const request = { ...ref, versionId: wanted.versionId ?? 'null', ifCurrent };
  return await withClaim(service.quotas.claim(container, objectOfSize(wanted.size)), () =>
    creating(ref, () => reinstateVersion(context, request)),
  );
}
