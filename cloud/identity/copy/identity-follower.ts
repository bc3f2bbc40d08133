/** Identity in the data plane: answers from the copy, and asks the control plane only for what cannot be copied. */
import { Failure, isFailure, type Logger, reportFailure, reportSuccess, unlessLate } from '#common';
import type { Identity, IdentitySource } from '../identity.ts';
import { findProject } from '../project-owners.ts';
import { mayRequest, type ServiceRequest } from '../rules/access-rules.ts';
import { isProjectOpen } from '../rules/context.ts';
import { lentPrefix } from '../tokens/signed-tokens.ts';
import type { CopiedIdentity } from './copied-identity.ts';
import { CopyReader, type CopyReaderOptions } from './copy-reader.ts';

/** What S3 and Swift need of identity. */
export type ObjectIdentity = Pick<
  Identity,
  | 'authenticatePassword'
  | 'validateToken'
  | 's3Secret'
  | 'findOwner'
  | 'isProjectOpen'
  | 'onRevoked'
>;

export interface FollowerOptions extends CopyReaderOptions {
  /** It may throw, and its calls may fail or never end. */
  readonly source: () => IdentitySource;
  /** Other API nodes change the database too, so a key or token that the copy refuses may just be newer. */
  readonly isShared: boolean;
  /** On a cluster the file itself may be out of date: it counts only while this lease is current. */
  readonly lease?: () => { isCurrent(): boolean; confirm(): Promise<void> } | undefined;
  readonly log: Logger;
}

/** Log-ins queue for password hashes. */
const answerMs = 20_000;
/** On a cluster they also wait for a failover. */
const memberAnswerMs = 50_000;
const updateMs = 1_000;
/** While the copy is unusable, it is read and asked for this often. */
const retryMs = 1_000;
const work = { name: 'copy of identity' };

export class IdentityFollower implements ObjectIdentity {
  private readonly options: FollowerOptions;
  private readonly reader: CopyReader;
  private readonly listeners = new Set<() => void>();
  private lost: { readonly failure: Failure; readonly untilMs: number } | undefined;
  private isRepairing = false;
  /** Requests for an update that the control plane has not answered in time, nor since. */
  private overdue = 0;

  constructor(options: FollowerOptions) {
    this.options = options;
    this.reader = new CopyReader(options, () => this.tellListeners());
  }

  /** Whether earlier answers still hold. If not, the next question reads the change and calls the listeners. */
  isCurrent(): boolean {
    return this.reader.current !== undefined && this.options.lease?.()?.isCurrent() !== false;
  }

  /** The control plane has changed something. Resolves when that is in force here. */
  async changed(): Promise<void> {
    this.forget();
    await this.copy();
  }

  /** The same without waiting: the next question reads the change. */
  forget(): void {
    // Lent tokens depend on more than the file.
    this.tellListeners();
    this.lookAgain();
  }

  authenticatePassword(projectUser: string, password: string) {
    return this.ask((source) => source.logIn(projectUser, password));
  }

  async validateToken(token: string, request?: ServiceRequest) {
    const info = token.startsWith(lentPrefix)
      ? await this.ask((source) => source.validateLentToken(token))
      : await this.lookUp(
          (copy) => copy.tokens.validate(token),
          // A new key signs a moment before it is published.
          (copy) => copy.lacksKeyOf(token),
        );
    return info !== undefined && mayRequest(info, request) ? info : undefined;
  }

  s3Secret(accessKey: string) {
    return this.lookUp((copy) => copy.s3Access(accessKey));
  }

  findOwner({ id }: { readonly id: string }) {
    return this.lookUp((copy) => findProject(copy, id));
  }

  async isProjectOpen(id: string): Promise<boolean> {
    return (
      (await this.lookUp(async (copy) => (await isProjectOpen(copy, id)) || undefined)) === true
    );
  }

  onRevoked(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  close(): Promise<void> {
    return this.reader.close();
  }

  private async lookUp<T>(
    find: (copy: CopiedIdentity) => Promise<T | undefined>,
    mayBeBehind?: (copy: CopiedIdentity) => boolean,
  ): Promise<T | undefined> {
    await this.options.lease?.()?.confirm();
    const copy = await this.copy();
    const found = await find(copy);
    if (found !== undefined) return found;
    if (!this.options.isShared && mayBeBehind?.(copy) !== true) return undefined;
    await this.askForUpdate();
    return find(await this.copy());
  }

  private async copy(): Promise<CopiedIdentity> {
    const { clock, log, path } = this.options;
    if (this.lost !== undefined && clock.monotonicMs() < this.lost.untilMs) throw this.lost.failure;
    try {
      const copy = await this.reader.catchUp();
      if (this.lost !== undefined) reportSuccess(log, work);
      this.lost = undefined;
      return copy;
    } catch (cause) {
      if (!isFailure(cause) || cause.kind === 'closed') throw cause;
      const failure = new Failure(
        'unreachable',
        'identity-copy-unavailable',
        'The copy of identity cannot be read. Retry when the control plane has rewritten it',
        { facts: { path, reason: cause.code }, cause },
      );
      if (this.lost === undefined)
        log.warn(
          { err: failure },
          'the copy of identity is unreadable; S3 and Swift answer 503 until it is rewritten',
        );
      reportFailure(log, work, failure);
      this.lost = { failure, untilMs: clock.monotonicMs() + retryMs };
      void this.askForRepair();
      throw failure;
    }
  }

  private async askForRepair(): Promise<void> {
    if (this.isRepairing) return;
    this.isRepairing = true;
    try {
      await this.options.source().publishIdentity('repair');
      this.lookAgain();
    } catch (error) {
      // A later request asks again, and a control plane that starts repairs the file unasked.
      this.options.log.debug(
        { err: error },
        'the control plane did not repair the copy of identity',
      );
    } finally {
      this.isRepairing = false;
    }
  }

  /** If the control plane fails or is late, the copy's answer stands. */
  private async askForUpdate(): Promise<void> {
    if (this.overdue > 0) return;
    const { source, clock, log } = this.options;
    const asked = (async () => source().publishIdentity('update'))().then(
      () => this.lookAgain(),
      (error: unknown) => log.debug({ err: error }, 'the copy of identity was not updated'),
    );
    if (await unlessLate(clock, updateMs, Promise.allSettled([asked]))) return;
    this.overdue += 1;
    void asked.then(() => {
      this.overdue -= 1;
    });
  }

  private async ask<T>(question: (source: IdentitySource) => Promise<T>): Promise<T> {
    const answer = question(this.options.source());
    const limitMs = this.options.lease?.() === undefined ? answerMs : memberAnswerMs;
    if (await unlessLate(this.options.clock, limitMs, Promise.allSettled([answer]))) return answer;
    throw new Failure(
      'unreachable',
      'identity-late',
      'The control plane is not responding. Retry later',
    );
  }

  private lookAgain(): void {
    this.reader.endLease();
    if (this.lost !== undefined) this.lost = { ...this.lost, untilMs: Number.NEGATIVE_INFINITY };
  }

  private tellListeners(): void {
    for (const listener of this.listeners) listener();
  }
}
