/** Runs the backup that is due, alternating step by step with the scrub or a prune. */
import { messageOf, type RoundProgress, type StepOutcome } from '#common';
import type { Protection, Task } from './backup-records.ts';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import { findScrub } from './marks.ts';
import { ensureKeyFiles } from './repository/key-file.ts';
import { prune } from './repository/prune.ts';
import { checkWriter } from './repository/writer.ts';
import { listRestoringBuckets } from './restoring/source-name.ts';
import { dueTasks, withOutcome } from './schedule.ts';
import type { BackupSummary } from './schemas.ts';
import { scrub } from './scrub.ts';
import { type BackupRun, writeBackup } from './writing/write-backup.ts';

type Change = (protection: Protection) => Protection;
type Steps = AsyncGenerator<BackupSummary | undefined, Change>;

interface Running {
  readonly task: Task;
  readonly protection: Protection;
  readonly steps: Steps;
  readonly stopping: AbortController;
  objects: number;
  sentBytes(): number;
}

export class BackupJob {
  private readonly parts: CloudParts;
  /** At most a backup and one other task. The first takes the next step. */
  private running: Running[] = [];
  private readers = 0;

  constructor(parts: CloudParts) {
    this.parts = parts;
  }

  get activity() {
    const one = this.running.find(isBackup) ?? this.running[0];
    return one && { task: one.task, objects: one.objects, sentBytes: one.sentBytes() };
  }

  progress(): RoundProgress | undefined {
    const backup = this.running.find(isBackup);
    const total = backup?.protection.newest?.objects || undefined;
    return backup && { done: backup.objects, total, unit: 'objects' };
  }

  /** Ends the running tasks that match. Their next step starts from the stored state. */
  interrupt(ends = (_: Running) => true): void {
    for (const one of this.running.filter(ends)) one.stopping.abort();
    this.running = this.running.filter((one) => !ends(one));
  }

  /** Nothing is pruned while `read` runs. */
  async whileReading<T>(read: () => Promise<T>): Promise<T> {
    this.readers += 1;
    this.interrupt(({ task }) => task === 'prune');
    try {
      return await read();
    } finally {
      this.readers -= 1;
    }
  }

  /** A task's failure is stored, so that every member reports it. */
  async step(closing: AbortSignal): Promise<StepOutcome> {
    const { parts } = this;
    const protection = await parts.records.protection.find();
    this.interrupt((one) => termsOf(one.protection) !== termsOf(protection));
    if (protection === undefined) return 'idle';
    const { clock } = parts.objects.internals.context;
    for (const task of dueTasks(clock, protection, await findScrub(parts, protection.access)))
      if (!this.running.some((one) => isBackup(one) === isBackup({ task })))
        this.running.unshift(this.start(task, protection, closing));
    const [running, ...others] = this.running;
    if (running === undefined) return 'idle';
    this.running = [...others, running];
    const change = await this.advance(running, closing);
    if (change === undefined) return 'busy';
    this.interrupt((one) => one === running);
    await parts.records.protection.update((present) =>
      present?.writer === running.protection.writer ? change(present) : present,
    );
    return 'busy';
  }

  /** Returns the outcome once the task has ended by itself. */
  private async advance(running: Running, closing: AbortSignal): Promise<Change | undefined> {
    const { clock, log } = this.parts.objects.internals.context;
    try {
      const { done, value } = await running.steps.next();
      if (done) return (present) => withOutcome(value(present), running.task);
      running.objects = value?.objects ?? 0;
      return undefined;
    } catch (err) {
      if (closing.aborted || running.stopping.signal.aborted) return undefined;
      log.warn({ err, task: running.task }, 'a task of the backup has failed');
      const error = { message: messageOf(err), atUs: clock.latestUs() };
      return (present) => withOutcome(present, running.task, error);
    }
  }

  private start(task: Task, protection: Protection, closing: AbortSignal): Running {
    const stopping = new AbortController();
    const signal = AbortSignal.any([closing, stopping.signal]);
    const repository = openRepository(
      this.parts,
      protection.access,
      signal,
      protection.plan.bytesPerSecond,
    );
    const run = { ...protection, repository, signal, isRead: this.readers > 0 };
    const steps = runTask(this.parts, task, run);
    return { task, protection, steps, stopping, objects: 0, sentBytes: () => repository.sentBytes };
  }
}

const isBackup = ({ task }: { readonly task: Task }): boolean => task === 'backup';

const termsOf = (protection: Protection | undefined): string =>
  JSON.stringify([protection?.access, protection?.plan, protection?.writer]);

async function* runTask(
  parts: CloudParts,
  task: Task,
  run: BackupRun & { isRead: boolean },
): Steps {
  await checkWriter(run.repository, run.writer);
  if (task === 'backup') {
    await ensureKeyFiles(run.repository.store, run.access);
    const newest = yield* writeBackup(parts, run);
    return (present) => ({ ...present, newest });
  }
  if (task === 'verify') {
    const proof = yield* scrub(parts, run);
    const proven = proof.damage.count === 0 && { provenUs: proof.atUs };
    return ({ prunedUs: _, ...present }) => ({ ...present, proof, ...proven });
  }
  if (!run.isRead && (await listRestoringBuckets(parts)).length === 0) yield* pruneAll(parts, run);
  return (present) => ({ ...present, prunedUs: parts.objects.internals.context.clock.latestUs() });
}

async function* pruneAll(parts: CloudParts, run: BackupRun) {
  const { repository, signal, access, writer, lossUs = 0 } = run;
  const keptSinceUs = parts.objects.internals.context.clock.earliestUs() - run.plan.keepMs * 1000;
  const { checked, damaged, wholeSinceUs } = await findScrub(parts, access);
  const oldest = yield* prune(repository, {
    mayDisplace: ({ id, finishedUs, epoch }) =>
      finishedUs < keptSinceUs &&
      id <= checked &&
      !damaged.some((one) => one.id === id && one.isWorse) &&
      // Damage that another writer found has no marks here until the whole target has been read.
      (epoch === run.epoch.id || wholeSinceUs > lossUs),
    isStillRight: async () => {
      await checkWriter(repository, writer);
      return (await findScrub(parts, access)).checked === checked;
    },
  });
  const volumes = repository.volumeStore();
  // A new writer's running backup of a volume that this cloud lacks would look abandoned.
  const remove = (name: string) => checkWriter(repository, writer).then(() => volumes.delete(name));
  if (oldest !== undefined)
    await parts.volumes.prune({ store: { ...volumes, delete: remove }, signal }, oldest);
}
