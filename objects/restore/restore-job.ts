/**
 * Carries out restores, a page at a time and in turns. A step may be repeated after a crash or by
 * another member, because each write requires the version that its plan saw to be current.
 */
import { type BackgroundWork, inParallel, isFailure, messageOf, type RoundProgress } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { DeleteOutcome, ObjectRef, ObjectService, PutOutcome } from '../object-service.ts';
import { objectOfSize, withClaim } from '../quotas/quota-service.ts';
import { planRestore, type RestoreChange } from './plan-restore.ts';
import { reinstateVersion } from './reinstate-version.ts';
import { checkRestorable, type RestoreTask } from './restore-tasks.ts';

export interface RestoreParts {
  readonly objects: ObjectService;
  /** These run a write, and tell others about it. */
  creating(ref: ObjectRef, write: () => Promise<PutOutcome>): Promise<unknown>;
  deleting(ref: ObjectRef, remove: () => Promise<DeleteOutcome>): Promise<unknown>;
}

type Outcome = keyof RestoreTask['counts'];

const writesInFlightMax = 32;
const failuresMax = 10;
const keptMs = 7 * 86_400_000;

export function restoreWork(parts: RestoreParts): BackgroundWork {
  const { restores, clock } = parts.objects.internals.context;
  let marker = '';
  /** Those that this round has advanced and not finished. */
  let running: RestoreTask[] = [];
  let progress: RoundProgress | undefined;
  return {
    name: 'bucket restore',
    progress: () => progress,
    step: async () => {
      const tasks = await restores.list(marker, 100);
      for (const task of tasks) {
        marker = task.containerId;
        if (task.state === 'running') {
          const next = await runStep(parts, task);
          await restores.advance(task, next);
          if (next?.state === 'running' && next.error === '') running.push(next);
          return 'busy';
        }
        if (clock.earliestUs() / 1000 - (task.endedMs ?? 0) > keptMs)
          await restores.advance(task, undefined);
      }
      if (tasks.length === 100) return 'busy';
      progress = running.length === 0 ? undefined : progressOf(running);
      [marker, running] = ['', []];
      return progress === undefined ? 'idle' : 'busy';
    },
  };
}

function progressOf(tasks: readonly RestoreTask[]): RoundProgress {
  const sum = (numbers: readonly number[]) => numbers.reduce((all, one) => all + one, 0);
  const done = sum(tasks.flatMap(({ counts }) => Object.values(counts)));
  return { done, total: Math.max(done, sum(tasks.map((one) => one.expected))), unit: 'objects' };
}

/** Undefined if the container is gone. A failure stays in the task, and holds up no other. */
async function runStep(parts: RestoreParts, task: RestoreTask): Promise<RestoreTask | undefined> {
  const { containers, internals } = parts.objects;
  const { clock } = internals.context;
  // The restore's own versions are recognized by their later time.
  if (Math.floor(clock.latestUs() / 1000) === task.startedMs) await clock.sleep(1);
  try {
    const container = await containers.open(task.account, task.bucket);
    if (container.id !== task.containerId) return undefined;
    checkRestorable(container, task, task.startedMs);
    const next = await restorePage(parts, container, task);
    return next.state === 'done' ? { ...next, endedMs: Math.floor(clock.latestUs() / 1000) } : next;
  } catch (error) {
    if (!isFailure(error) || error.kind === 'closed' || error.kind === 'bug') throw error;
    return error.code === 'container-missing' ? undefined : { ...task, error: messageOf(error) };
  }
}

async function restorePage(parts: RestoreParts, container: Container, task: RestoreTask) {
  const first = await applyPage(parts, container, task);
  // The write that got in between may be this restore's own, from before a crash. A new plan tells.
  const hasConflict = first.counts.superseded > task.counts.superseded;
  return hasConflict ? await applyPage(parts, container, task) : first;
}

async function applyPage(parts: RestoreParts, container: Container, task: RestoreTask) {
  const { changes, next } = await planRestore(parts.objects, container, task);
  const [counts, failures] = [{ ...task.counts }, [...task.failures]];
  await inParallel(changes, writesInFlightMax, async (change) => {
    const outcome = await apply(parts, container, change).catch((error: unknown): Outcome => {
      if (!isFailure(error) || error.code === 'container-missing') throw error;
      if (error.code === 'condition-failed') return 'superseded';
      if (!['missing', 'corrupt', 'invalid', 'conflict'].includes(error.kind)) throw error;
      if (failures.length < failuresMax)
        failures.push({ name: change.name, reason: error.message });
      return 'failed';
    });
    counts[outcome]++;
  });
  const state = next === undefined ? 'done' : 'running';
  return { ...task, state, after: next ?? task.after, counts, failures, error: '' } as const;
}

async function apply(
  { objects: service, creating, deleting }: RestoreParts,
  container: Container,
  { name, action, wanted, current: ifCurrent, state }: RestoreChange,
): Promise<Outcome> {
  if (state !== 'open') return state === 'done' ? action : state;
  const ref = { container, name };
  if (wanted === undefined)
    await deleting(ref, () => service.objects.delete(ref, { ifCurrent, mode: 'strict' }));
  else {
    const request = { ...ref, versionId: wanted.versionId, ifCurrent };
    await withClaim(service.quotas.claim(container, objectOfSize(wanted.size)), () =>
      creating(ref, () => reinstateVersion(service.internals.context, request)),
    );
  }
  return action;
}
