/** Starts and stops the control plane and the controller's work as this member's term changes. */
import { Failure, Gate } from '#common';
import { decodeMap, encodeMap } from '../../cluster-map.ts';
import { type ClusterRecord, withoutMembers } from '../../record/cluster-record.ts';
import { notTheController, type Position, requireQuorum } from '../../record/replicated-record.ts';
import type { MemberCore } from '../member-core.ts';
import type { Controller, Election, Leadership, LeadOptions } from '../member-interfaces.ts';
import type { ControlPlaneProcess } from '../member-parts.ts';

export interface LeadershipParts {
  readonly core: MemberCore;
  readonly process: ControlPlaneProcess;
  /** Starts the work that only the controller does. */
  startWork(opened: AsyncDisposableStack): void;
  /** Ends the connections that other members have to the control plane. */
  cutRelays(): void;
}

/**
 * A lost majority may have issued maps that no survivor has, and storage nodes may hold those maps.
 */
const lostEpochsMax = 10_000;
/** How long forwarded requests may delay a stop. */
const relaysMsMax = 5_000;

export class MemberLeadership implements Leadership {
  private readonly parts: LeadershipParts;
  private readonly lock = new Gate({ name: 'leadership', inFlightMax: 1, waitingMax: 100 });
  private readonly ready = Promise.withResolvers<void>();
  /** Set while this member acts as the controller. */
  private work: AsyncDisposableStack | undefined;
  private election: Election | undefined;
  private hasResigned = false;

  constructor(parts: LeadershipParts) {
    this.parts = parts;
    const { changes, record, log } = parts.core;
    // Nothing starts before the roles have opened.
    void this.lock.within(() => this.ready.promise);
    changes.add(() => {
      if (this.work === undefined || record.isLeading) return;
      log.warn(record.state.promised, 'this member is no longer the controller');
      const stopped = this.stop('kill');
      this.lock
        .within(() => stopped)
        .catch((err: unknown) => log.error({ err }, 'the controller did not stop cleanly'));
    });
  }

  get isWorking(): boolean {
    return this.work !== undefined;
  }

  current(): Controller {
    const { controller: name, term } = this.parts.core.record.state.committed;
    return { name, term };
  }

  isLeading(): boolean {
    return this.parts.core.record.isLeading;
  }

  highestTerm(): number {
    return this.parts.core.record.state.promised.term;
  }

  lead(
    term: number,
    { lost = [], prepare, rewriteMap }: Parameters<Leadership['lead']>[1] = {},
  ): Promise<void> {
    const { core } = this.parts;
    const { record, mesh } = core;
    return this.lock.within(async () => {
      if (core.closing.signal.aborted || core.entry === undefined) throw notTheController();
      const isForced = lost.length > 0 || rewriteMap !== undefined;
      if (this.work !== undefined && this.current().term === term && !isForced) return;
      if (term < this.highestTerm()) {
        const message = `Term ${term} is stale: the cluster is at term ${this.highestTerm()}. Retry with a higher one`;
        throw new Failure('conflict', 'stale-term', message);
      }
      // A promise made in isolation would depose the working controller on this member's return.
      if (lost.length === 0) requireQuorum(record.state.accepted, (name) => mesh.isReachable(name));
      await this.stop('orderly');
      this.hasResigned = false;
      await core.scanFiles();
      const force = (known: ClusterRecord) =>
        withLost(known, { self: mesh.self.name, lost, rewriteMap });
      const position = await record.lead(term, isForced ? force : undefined);
      await this.start(position, prepare);
    });
  }

  async resign(how?: 'orderly'): Promise<void> {
    const { record } = this.parts.core;
    this.hasResigned = true;
    if (how === 'orderly') await this.lock.within(() => this.stopProcess(how));
    record.resign();
    // Repeated, because a `lead` may be in progress.
    await this.lock.within(async () => {
      const stopped = this.stop('kill');
      record.resign();
      await stopped;
    });
  }

  whileStopped(work: () => Promise<void>): Promise<void> {
    return this.lock.within(async () => {
      await this.stopProcess('orderly');
      try {
        await work();
      } finally {
        if (this.work !== undefined) this.parts.process.start();
      }
    });
  }

  manage(election: Election): void {
    this.election = election;
  }

  async switchover(to?: string): Promise<void> {
    await this.election?.switchover(to);
  }

  controlPlane(): ReturnType<Leadership['controlPlane']> {
    const { process } = this.parts;
    const { failedStarts } = process;
    return { isListening: process.find('listening') !== undefined, failedStarts };
  }

  /** Allows `lead`. Called when the roles have opened. */
  open(): void {
    this.ready.resolve();
  }

  /** Continues this member's own term after a restart, unless a role elects the controller. */
  async resume(): Promise<void> {
    const { core } = this.parts;
    const { promised, committed } = core.record.state;
    const isOwn = [promised, committed].every((one) => one.controller === core.mesh.self.name);
    const isIdle = this.work === undefined && this.lock.inUse === 0 && !this.hasResigned;
    const isElected = this.election?.isAutomatic() === true;
    const mayVote = core.entry !== undefined && core.record.hasVote;
    if (isOwn && isIdle && mayVote && !isElected && core.hasQuorum())
      await this.lead(promised.term);
  }

  async close(): Promise<void> {
    this.hasResigned = true;
    await this.stop('orderly');
    this.parts.core.record.resign();
  }

  private async start(
    position: Position,
    prepare: (() => Promise<void>) | undefined,
  ): Promise<void> {
    const { core, process } = this.parts;
    const { record, identity, mesh } = core;
    const work = new AsyncDisposableStack();
    try {
      const completed = identity.replica.lead(position);
      for (const peer of mesh.others.values()) void peer.sendHeartbeat();
      await completed;
      await prepare?.();
      this.parts.startWork(work);
      if (!record.isLeading || core.closing.signal.aborted) throw notTheController();
    } catch (error) {
      // This member's database may be incomplete, so the member does not resume by itself.
      this.hasResigned ||= prepare !== undefined;
      record.resign();
      identity.replica.follow();
      await work.disposeAsync();
      throw error;
    }
    this.work = work;
    process.start();
    core.log.info({ term: this.current().term }, 'this member is the controller');
  }

  private async stop(how: 'orderly' | 'kill'): Promise<void> {
    const { work } = this;
    this.work = undefined;
    await this.stopProcess(how);
    this.parts.core.identity.replica.follow();
    await work?.disposeAsync();
  }

  private async stopProcess(how: 'orderly' | 'kill'): Promise<void> {
    const { core, cutRelays, process } = this.parts;
    const limit = core.clock.after(how === 'kill' ? 0 : relaysMsMax, cutRelays);
    await process.stop(how);
    limit.cancel();
  }
}

function withLost(
  record: ClusterRecord,
  {
    self,
    lost,
    rewriteMap,
  }: { self: string; lost: readonly string[]; rewriteMap: LeadOptions['rewriteMap'] },
): ClusterRecord {
  const map =
    rewriteMap === undefined
      ? record.map
      : encodeMap(rewriteMap(decodeMap(record.map, 'ring/record')));
  const rest = withoutMembers(record, lost);
  // Of two survivors, the controller gets the vote.
  const members = rest.members.toSorted((a, b) =>
    lost.length === 0 ? 0 : Number(b.name === self) - Number(a.name === self),
  );
  return { ...rest, members, map: { ...map, epoch: map.epoch + lostEpochsMax } };
}
