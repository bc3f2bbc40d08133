/**
 * The background part of an import:
 *
 * 1. `counting` lists the source, for the progress display.
 * 2. `copying` copies what is not here.
 * 3. `comparing` compares both listings and corrects the copies. It repeats until it finds no
 *    difference.
 * 4. `verifying` lists folder by folder, and also compares each object's fields. A difference leads
 *    back to step 3; without a difference the import is completed. A fixed source, such as a
 *    backup, needs only step 3.
 * 5. An import with peers goes on `verifying` until all have had a common last pass. Peers are the
 *    imports of a migration, which completes them itself, or of a Swift container and its segments.
 *    The import pauses between passes while a peer is not verified, since that peer would otherwise
 *    lack the slots.
 *
 * The progress row is also the lease that selects one process for the job.
 */
import {
  type Gate,
  isFailure,
  isInFuture,
  type JobTracker,
  messageOf,
  RateLimiter,
  reportFailure,
  reportSuccess,
  trackJob,
} from '#common';
import {
  type Container,
  type ContainerName,
  type ContainerService,
  type ImportStatus,
  importingField,
  isSourceOutage,
} from '#objects';
import {
  ActiveImport,
  configOf,
  emptyPassCounts,
  type ImportParts,
  type ImportProgress,
  progressOf,
  progressRef,
  progressRow,
  readContainer,
} from '#objects/for-replicator';
import { leaseInRow, RowLease, whileLeased } from '../../lease/row-lease.ts';
import { dueUsOf, lastPassUsOf } from '../migration/completion.ts';
import { migrationSource } from '../migration/migration-source.ts';
import { changeConfig } from './import-config.ts';
import { pauseMsMax, runPass } from './run-pass.ts';

const renewMs = 1_000;
const leaseMs = 10_000;
const retryMs = 5_000;

interface JobParts extends ImportParts {
  readonly containers: ContainerService;
  readonly slots: Gate;
  /** Limits the concurrent passes over fixed sources, because each pass reads ahead. */
  readonly fixedPasses: Gate;
  /** The other active imports that end with this one. `recent` is up to a few seconds old. */
  peersOf(own: ImportStatus, age: 'current' | 'recent'): Promise<readonly ImportStatus[]>;
}

export const workOf = ({ account, name }: ContainerName) => ({
  name: 'container import',
  subject: `${account}/${name}`,
  remedy: 'Run `pileus bucket import status`',
});

export class ImportJob {
  private readonly parts: JobParts;
  private readonly lease: RowLease<ImportProgress>;
  private container: Container;
  private progress: ImportProgress;
  private pace: RateLimiter;

  constructor(parts: JobParts, container: Container) {
    const { tables, clock, processId: holder } = parts.context;
    const store = leaseInRow<ImportProgress>(tables, progressRef(container), {
      encode: progressRow.encode,
      decode: (row) => progressOf(container, row),
    });
    this.parts = parts;
    this.lease = new RowLease(store, { clock, holder });
    this.container = container;
    this.progress = progressOf(container, undefined);
    this.pace = this.newPace();
  }

  /** Returns when the import has ended, or another process has the lease. */
  async run(closing: AbortSignal): Promise<void> {
    if (!(await this.takeLease(closing))) return;
    const job = trackJob(this.parts.context.observers, {
      ...workOf(this.container),
      name: 'import',
    });
    await whileLeased(closing, (signal) => [
      this.runPasses(signal),
      this.keepLease(job, signal),
    ]).finally(job.close);
  }

  private async takeLease(signal: AbortSignal): Promise<boolean> {
    const { clock, sole, processId: holder } = this.parts.context;
    // An API node that lacks the source's credentials fails here, and leaves the job to others.
    this.parts.host.open({ ...configOf(this.container), isImported: async () => false });
    const observed = await this.lease.observe();
    if (!observed.isFree && !sole.isActive) await clock.sleep(leaseMs, signal);
    this.progress = { ...observed.value, holder };
    return (await this.lease.take(observed, this.progress)) && (await this.refresh());
  }

  private keepLease(job: JobTracker, signal: AbortSignal): Promise<void> {
    const report = () => this.report(job);
    const renewals = { everyMs: renewMs, failingMsMax: leaseMs, signal, onFailure: report };
    return this.lease.keep(renewals, async () => {
      const isHeld = (await this.refresh()) && (await this.save());
      if (isHeld) report();
      return isHeld;
    });
  }

  private report(job: JobTracker): void {
    const { observers } = this.parts.context;
    const { pass, lastPass, error } = this.progress;
    job.report({ done: pass.objects, total: lastPass.objects || undefined, unit: 'objects' });
    const problem = error || lastPass.failures[0]?.reason;
    if (problem) reportFailure(observers, workOf(this.container), new Error(problem));
    else reportSuccess(observers, workOf(this.container));
  }

  /** False when the import has ended. */
  private async refresh(): Promise<boolean> {
    const now = await readContainer(this.parts.context, this.container);
    if (now === undefined || now.system[importingField] !== this.progress.id) return false;
    const hasNewLimit = configOf(now).bytesPerSecond !== configOf(this.container).bytesPerSecond;
    this.container = now;
    if (hasNewLimit) this.pace = this.newPace();
    return true;
  }

  private newPace(): RateLimiter {
    return new RateLimiter(
      this.parts.context.clock,
      configOf(this.container).bytesPerSecond || Infinity,
    );
  }

  /** False when the lease is lost. */
  private save(): Promise<boolean> {
    return this.lease.renew({ ...this.progress, updatedUs: this.parts.context.clock.nowUs() });
  }

  private async runPasses(signal: AbortSignal): Promise<void> {
    const { progress, parts } = this;
    const { clock, log } = parts.context;
    const throttle = async (bytes: number) => {
      await this.pace.take(bytes, signal);
      progress.transferredBytes += bytes;
    };
    for (;;) {
      const startedMs = clock.monotonicMs();
      let isFixed = false;
      try {
        const active = new ActiveImport(parts, this.container, signal);
        const run = () => runPass({ active, progress, throttle, signal, slots: parts.slots });
        isFixed = active.source.isFixed === true;
        await (isFixed ? parts.fixedPasses.within(run) : run());
      } catch (error) {
        if (signal.aborted || !isFailure(error)) throw error;
        if (progress.error === '')
          log.warn(
            { container: progress.container, reason: messageOf(error) },
            'the import is stalled',
          );
        progress.error = messageOf(error);
        progress.isOutage = isSourceOutage(error);
        await this.pause(Number(error.facts.retryAfterMs ?? 0), signal);
        continue;
      }
      const { phase, pass } = progress;
      const { follows, source } = configOf(this.container);
      // A pass that release 0.5 began has no start, and used only one listing.
      const { startedUs } = pass;
      const isEqual = pass.differences + pass.failed === 0 && !follows && startedUs !== undefined;
      if (!isEqual) delete progress.verifiedUs;
      else if (phase === 'verifying' || (isFixed && phase === 'comparing'))
        progress.verifiedUs = Math.min(progress.verifiedUs ?? Infinity, startedUs);
      const isVerified = progress.verifiedUs !== undefined;
      progress.phase = nextPhase(progress, follows);
      progress.failedPasses = pass.failed > 0 ? progress.failedPasses + 1 : 0;
      Object.assign(progress, { cursor: '', lastPass: pass, pass: emptyPassCounts() });
      if (isVerified && source !== migrationSource && (await this.complete())) return;
      await this.repairFinishTime();
      const passMs = clock.monotonicMs() - startedMs;
      if (isVerified) await this.rest(passMs, signal);
      else if (!isEqual && phase !== 'counting' && phase !== 'copying')
        await this.pause(passMs, signal);
    }
  }

  /** After `finish` on a clock that was ahead, no pass would count until that date. */
  private async repairFinishTime(): Promise<void> {
    const { containers, context } = this.parts;
    if (!isInFuture(context.clock, configOf(this.container).finishedUs ?? 0)) return;
    await changeConfig(containers, this.container, (config) => ({
      ...config,
      finishedUs: context.clock.nowUs(),
    }));
  }

  /**
   * Until the common last pass is due, the verified imports together do only as much work as a
   * single import.
   */
  private async rest(passMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.parts.context;
    const startedMs = clock.monotonicMs();
    for (;;) {
      await clock.sleep(retryMs, signal);
      const all = [...(await this.parts.peersOf(this.status(), 'recent')), this.status()];
      const dueUs = dueUsOf(all);
      const restMs =
        dueUs === Infinity
          ? Math.max(passMs * all.length, pauseMsMax)
          : Math.min(passMs, pauseMsMax);
      const isDue = dueUs < Infinity && (this.progress.lastPass.startedUs ?? 0) < dueUs;
      if (isDue || clock.monotonicMs() - startedMs >= restMs) return;
    }
  }

  private pause(requestedMs: number, signal: AbortSignal): Promise<void> {
    return this.parts.context.clock.sleep(
      Math.min(Math.max(requestedMs, retryMs), pauseMsMax),
      signal,
    );
  }

  private status(): ImportStatus {
    return { ...configOf(this.container), ...this.progress };
  }

  /** Completes this import and its peers. False if they have had no common last pass yet. */
  private async complete(): Promise<boolean> {
    if (!(await this.save())) return true;
    const all = [...(await this.parts.peersOf(this.status(), 'current')), this.status()];
    if (lastPassUsOf(all, Infinity) === undefined) return false;
    for (const { account, container: name, id, finishedUs } of all)
      await changeConfig(this.parts.containers, { account, name }, (config) =>
        config.id === id && !config.follows && config.finishedUs === finishedUs
          ? { ...config, state: 'completed' }
          : config,
      ).catch((error: unknown) => {
        // A peer has come to the same decision, or the operator has cancelled it.
        if (!isFailure(error) || error.code !== 'import-refused') throw error;
      });
    return true;
  }
}

function nextPhase({ phase, pass }: ImportProgress, follows: boolean): ImportProgress['phase'] {
  if (phase === 'counting') return 'copying';
  if (phase === 'copying' || follows || pass.differences > 0) return 'comparing';
  return pass.failed > 0 ? phase : 'verifying';
}
