/** A command's work on the cloud: its progress, its waits, and its rollback after a failure. */

import { systemClock } from '#common/clock';
import { Failure, isFailure, messageOf } from '#common/failure';
import { pollUntil } from '#common/time/poll';
import { printableLine } from '../commands/printable.ts';
import { indented, LaidOutFailure, linesOf } from '../error-lines.ts';
import { progressLine, step } from '../progress.ts';
import type { Session } from './session.ts';

const pollMs = 1_000;
/** A short `--timeout` must not cut the rollback short. */
const rollbackWaitMs = 600_000;
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Task {
  readonly api: Session;
  readonly line = progressLine();
  private readonly undo = new AsyncDisposableStack();
  private readonly created: string[] = [];
  private readonly kept: string[] = [];
  private readonly undeleted: string[] = [];
  private readonly objections: (() => Promise<string | false>)[] = [];
  private interruption = new AbortController();
  private limitMs: number;

  constructor(api: Session, limitMs: number) {
    this.api = api;
    this.limitMs = limitMs;
  }

  /** Ends waits and downloads. Other requests finish, so that their results can be deleted. */
  get signal(): AbortSignal {
    return this.interruption.signal;
  }

  async until<T>(what: string, probe: () => Promise<T | false | undefined>): Promise<T> {
    const { limitMs, signal } = this;
    const result = await pollUntil({ clock: systemClock, everyMs: pollMs, limitMs, signal }, () => {
      this.line.show(step(printableLine(`Waiting for ${what}`)));
      return probe();
    }).finally(this.line.end);
    if (result !== undefined) return result;
    const message = `Gave up waiting for ${what} after ${limitMs / 1_000} s. To wait longer, use --timeout`;
    throw new Failure('busy', 'wait-timed-out', message);
  }

  onFailure(resource: string, remove: () => Promise<unknown>, isUsed?: () => Promise<boolean>) {
    this.created.push(resource);
    this.undo.defer(async () => {
      try {
        if (await isUsed?.()) this.kept.push(`Kept ${resource}, which a server uses.`);
        else await remove();
      } catch (cause) {
        this.undeleted.push(`${resource}: ${messageOf(cause)}`);
      }
    });
  }

  /** A rollback deletes nothing if `objection` returns a reason, or fails. */
  keepAllIf(objection: () => Promise<string | false>): void {
    this.objections.push(objection);
  }

  /** After a failure or a signal, deletes what `work` has created. A second signal exits. */
  async allOrNothing<T>(work: () => Promise<T>): Promise<T> {
    const { interruption } = this;
    const interrupt = () => interruption.abort(new Failure('closed', 'interrupted', 'Interrupted'));
    for (const name of signals) process.once(name, interrupt);
    try {
      const result = await work();
      this.signal.throwIfAborted();
      return result;
    } catch (error) {
      throw await this.rollBack(this.signal.reason ?? error);
    } finally {
      this.line.end();
      for (const name of signals) process.off(name, interrupt);
    }
  }

  private async rollBack(cause: unknown): Promise<unknown> {
    this.interruption = new AbortController();
    this.limitMs = rollbackWaitMs;
    const { kind, code } = isFailure(cause) ? cause : ({ kind: 'bug', code: 'failed' } as const);
    for (const objection of this.objections) {
      const why = await objection().catch((error) => `their use is unknown (${messageOf(error)})`);
      if (why === false) continue;
      const kept = [`These were kept, because ${why}:`, ...indented(this.created)];
      const advice = 'If you do not need the server: pileus server delete SERVER --with-volume';
      return new LaidOutFailure(kind, code, [...linesOf(cause), ...kept, advice], cause);
    }
    await this.undo.disposeAsync();
    const undone =
      code === 'api-unreachable'
        ? 'The last request may have taken effect. All before it are undone.'
        : `Nothing ${this.kept.length > 0 ? 'else ' : ''}was created.`;
    const outcome =
      this.undeleted.length === 0
        ? undone
        : ['These could not be deleted again:', ...indented(this.undeleted)];
    return new LaidOutFailure(kind, code, [linesOf(cause), this.kept, outcome].flat(), cause);
  }
}
