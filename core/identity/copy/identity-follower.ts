/** Identity in the data plane: uses the local copy, and calls the control plane for the rest. */

import {
  Failure,
  isFailure,
  type Logger,
  reportFailure,
  reportSuccess,
  unlessLate,
  type WorkObservers,
} from '#common';
import type { Parent } from '#common/credentials';
import { findFact } from '../facts/facts.ts';
import type { Identity, IdentitySource } from '../identity.ts';
import { findProject } from '../project-owners.ts';
import { mayRequest, type ServiceRequest } from '../rules/access-rules.ts';
import { isProjectOpen } from '../rules/context.ts';
import { credentialIdOf } from '../rules/s3-keys.ts';
import { delegationTokenPrefix } from '../tokens/signed-tokens.ts';
import type { CopiedIdentity } from './copied-identity.ts';
import { CopyReader, type CopyReaderOptions } from './copy-reader.ts';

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
  /** Calls to the source may fail or hang. */
  readonly source: IdentitySource;
  /** Other API nodes share the database, so an unknown key or token may be newer than the copy. */
  readonly isShared: boolean;
  /** On a cluster the file itself may be stale, so it is used only while this lease is current. */
  readonly lease?: () => { isCurrent(): boolean; confirm(): Promise<void> } | undefined;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

/** Log-ins queue for password hashes. */
const answerMs = 20_000;
/** On a cluster logins also wait for a failover. */
const memberAnswerMs = 50_000;
const updateMs = 1_000;
/** The retry interval for reading and requesting an unusable copy. */
const retryMs = 1_000;
const work = { name: 'copy of identity' };

export class IdentityFollower implements ObjectIdentity {
  private readonly options: FollowerOptions;
  private readonly reader: CopyReader;
  private readonly listeners = new Set<() => void>();
  private lost: { readonly failure: Failure; readonly untilMs: number } | undefined;
  private isRepairing = false;
  private overdue = 0;

  constructor(options: FollowerOptions) {
    this.options = options;
    this.reader = new CopyReader(options, () => this.notifyListeners());
  }

  /** Whether cached results are valid. If not, the next lookup reloads and calls the listeners. */
  isCurrent(): boolean {
    return this.reader.current !== undefined && this.options.lease?.()?.isCurrent() !== false;
  }

  /** Called after a change in the control plane; resolves when the change is in force here. */
  async changed(): Promise<void> {
    this.forget();
    await this.copy();
  }

  /** Like `changed` without waiting: the next lookup reads the change. */
  forget(): void {
    // Delegation tokens depend on more than the file.
    this.notifyListeners();
    this.endLease();
  }

  authenticatePassword(projectUser: string, password: string) {
    return this.callSource((source) => source.logIn(projectUser, password));
  }

  async validateToken(token: string, request?: ServiceRequest) {
    const info = token.startsWith(delegationTokenPrefix)
      ? await this.callSource((source) => source.validateLentToken(token))
      : await this.lookUp(
          (copy) => copy.tokens.validate(token),
          // A new key signs a moment before it is published.
          (copy) => copy.hasUnknownKey(token),
        );
    return info !== undefined && mayRequest(info, request) ? info : undefined;
  }

  s3Secret(accessKey: string) {
    return this.lookUp((copy) => copy.s3Access(accessKey));
  }

  async s3KeysOf(projectIds: readonly string[]) {
    return (await this.lookUp((copy) => copy.s3KeysOf(projectIds))) ?? [];
  }

  findOwner({ id }: { readonly id: string }) {
    return this.lookUp((copy) => findProject(copy, id));
  }

  async isProjectOpen(id: string): Promise<boolean> {
    return (
      (await this.lookUp(async (copy) => (await isProjectOpen(copy, id)) || undefined)) === true
    );
  }

  /**
   * A member that is cut off from the others answers from its copy, unless the copy says that the
   * project is closed.
   */
  async wasProjectOpen(id: string): Promise<boolean> {
    return (await isProjectOpen(await this.copy(), id)) || (await this.isProjectOpen(id));
  }

  /** The parent's present roles. Undefined if any link of its chain has stopped. */
  findHolder(parent: Parent) {
    return this.lookUp((copy) => copy.findHolder(parent));
  }

  /** Like `wasProjectOpen`, for the parent of an export. */
  async findKnownHolder(parent: Parent) {
    return (await (await this.copy()).findHolder(parent)) ?? (await this.findHolder(parent));
  }

  async hasUser(projectId: string, name: string): Promise<boolean> {
    return (await this.lookUp((copy) => copy.findUserIn(projectId, name))) !== undefined;
  }

  async findNamed(kind: 'user' | 'project' | 'role', name: string) {
    return (await this.lookUp((copy) => copy.findNamed(kind, name))) ?? [];
  }

  /** Fetches the changes that other API nodes have made in a shared database. */
  async catchUp(): Promise<void> {
    if (this.options.isShared) await this.requestUpdate();
  }

  /** Also true for a key that has expired, or whose user is disabled. */
  async hasKey(accessKey: string): Promise<boolean> {
    const hash = credentialIdOf(accessKey);
    return (await this.lookUp((copy) => findFact(copy, 'credential', hash))) !== undefined;
  }

  /**
   * Finds a project by its ID, or by its name in the default domain, which requires reading all
   * projects.
   */
  findProjectId(project: string): Promise<string | undefined> {
    return this.lookUp(async (copy) => {
      for (const id of [project, ...copy.projectIds()]) {
        const found = await findProject(copy, id);
        if (found?.id === project || (found?.name === project && found.domainId === 'default'))
          return id;
      }
      return undefined;
    });
  }

  async projectIds(): Promise<string[]> {
    return (await this.lookUp(async (copy) => copy.projectIds())) ?? [];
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
    const result = await find(copy);
    if (result !== undefined) return result;
    if (!this.options.isShared && mayBeBehind?.(copy) !== true) return undefined;
    await this.requestUpdate();
    return find(await this.copy());
  }

  private async copy(): Promise<CopiedIdentity> {
    const { clock, log, observers, path } = this.options;
    if (this.lost !== undefined && clock.monotonicMs() < this.lost.untilMs) throw this.lost.failure;
    try {
      const copy = await this.reader.catchUp();
      if (this.lost !== undefined) reportSuccess(observers, work);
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
      reportFailure(observers, work, failure);
      this.lost = { failure, untilMs: clock.monotonicMs() + retryMs };
      void this.requestRepair();
      throw failure;
    }
  }

  private async requestRepair(): Promise<void> {
    if (this.isRepairing) return;
    this.isRepairing = true;
    try {
      await this.options.source.publishIdentity('repair');
      this.endLease();
    } catch (error) {
      // A later request retries, and the control plane repairs the file at its next start.
      this.options.log.debug(
        { err: error },
        'the control plane did not repair the copy of identity',
      );
    } finally {
      this.isRepairing = false;
    }
  }

  /** If the control plane fails or times out, the copy's result is used. */
  private async requestUpdate(): Promise<void> {
    if (this.overdue > 0) return;
    const { source, clock, log } = this.options;
    const request = source.publishIdentity('update').then(
      () => this.endLease(),
      (error: unknown) => log.debug({ err: error }, 'the copy of identity was not updated'),
    );
    if (await unlessLate(clock, updateMs, Promise.allSettled([request]))) return;
    this.overdue += 1;
    void request.then(() => {
      this.overdue -= 1;
    });
  }

  private async callSource<T>(call: (source: IdentitySource) => Promise<T>): Promise<T> {
    const answer = call(this.options.source);
    const limitMs = this.options.lease?.() === undefined ? answerMs : memberAnswerMs;
    if (await unlessLate(this.options.clock, limitMs, Promise.allSettled([answer]))) return answer;
    throw new Failure(
      'unreachable',
      'identity-late',
      'The control plane is not responding. Retry later',
    );
  }

  private endLease(): void {
    this.reader.endLease();
    if (this.lost !== undefined) this.lost = { ...this.lost, untilMs: Number.NEGATIVE_INFINITY };
  }

  private notifyListeners(): void {
    for (const listener of this.listeners) listener();
  }
}
