/** The main thread's proxy for a volume in a worker. Each reply updates its copy of the state. */

import { Failure } from '#common';
import { callsThrough } from '#common/threads/calls-through';
import { closeSocket } from '#common/threads/socket-handover';
import type { VolumeHead } from '../engine/head/head.ts';
import type { BarrierParticipant } from '../engine/points/group-barrier.ts';
import type { Pin } from '../engine/points/pin-rows.ts';
import type { PinRequest } from '../engine/points/pinning.ts';
import { closed } from '../engine/segments/segments.ts';
import type { DetachedSocket } from '../nbd/exports.ts';
import { countsSince, ioOffsets } from '../nbd/io-meter.ts';
import type { VolumeClient, VolumeControl } from '../volumes/holder/held-volume.ts';
import type { ConnectionReport, VolumeReport, WorkerCalls } from './calls.ts';
import type { WorkerVolume } from './worker-volume.ts';

export interface RemoteVolumeParts {
  readonly worker: WorkerCalls;
  readonly instance: number;
  /** Makes the barrier reachable for the worker, under a number, while `pin` runs. */
  withMeeting(meeting: BarrierParticipant, pin: (meeting: number) => Promise<Pin>): Promise<Pin>;
}

interface RemoteClient {
  readonly client: VolumeClient;
  counts: readonly number[];
  /** A disconnect must not overtake the connection. */
  served: Promise<unknown>;
}

export class RemoteVolume implements VolumeControl {
  failed: Failure | undefined;
  private readonly parts: RemoteVolumeParts;
  private readonly ending = new AbortController();
  private readonly clients = new Map<number, RemoteClient>();
  private readonly calls = callsThrough<WorkerVolume>((name, values) => this.call(name, values));
  private report: VolumeReport;
  private lastConnection = 0;
  private rulesSerial = 0;
  private hasLeft = false;

  /** Only connections in this thread ask whether the lease holds. */
  readonly lease = {
    holds: () => false,
    confirm: () => Promise.reject(closed()),
    verify: async () => void (await this.unlessLeft(this.calls.verifyLease())),
  };

  constructor(parts: RemoteVolumeParts, report: VolumeReport) {
    this.parts = parts;
    this.report = report;
  }

  get id(): string {
    return this.head.id;
  }

  get head(): VolumeHead {
    return this.report.head;
  }

  get epoch(): number {
    return this.report.epoch;
  }

  get sizeBytes(): number {
    return this.head.sizeBytes;
  }

  get ended(): AbortSignal {
    return this.ending.signal;
  }

  readonly flush = () => this.calls.flush();
  readonly settle = () => this.calls.settle();
  readonly stats = () => this.calls.stats();
  readonly space = () => this.calls.space();
  readonly releasePin = (pin: Pin) => this.calls.releasePin(pin);
  readonly dropDrafts = () => this.calls.dropDrafts();
  readonly isCleaning = () => this.calls.isCleaning();
  readonly isWaitingForSpace = () => this.calls.isWaitingForSpace();
  readonly windDown = () => this.calls.windDown();
  readonly endWindDown = () => this.unlessLeft(this.calls.endWindDown());
  readonly refresh = () => this.unlessLeft(this.calls.refresh());
  readonly close = () => this.unlessLeft(this.calls.close('close'));
  readonly discard = () => this.unlessLeft(this.calls.close('discard'));

  pin({ meeting, ...request }: PinRequest): Promise<Pin> {
    if (meeting === undefined) return this.calls.pin(request, undefined);
    return this.parts.withMeeting(meeting, (number) => this.calls.pin(request, number));
  }

  /** Like any compare-and-set, this may call `change` again with a newer row. */
  async change(change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    let outcome = await this.calls.replaceHead(undefined);
    while (!outcome.isReplaced)
      outcome = await this.calls.replaceHead({ before: outcome.head, after: change(outcome.head) });
    return outcome.head;
  }

  /** Returns the connection's number. */
  serve(client: VolumeClient, socket: DetachedSocket): { id: number; served: Promise<unknown> } {
    const id = ++this.lastConnection;
    const remote: RemoteClient = { client, counts: [], served: Promise.resolve() };
    this.clients.set(id, remote);
    const { structured, contexts } = client.terms;
    const request = { client: client.writer.client, structured, contexts, socket };
    remote.served = this.calls.serve(id, request).catch((error: unknown) => {
      if (!this.hasLeft) throw error;
      closeSocket(socket.descriptor);
      client.connection.destroy();
    });
    return { id, served: remote.served };
  }

  /** Resolves when the worker applies no more requests of the connection. */
  async disconnect(id: number): Promise<void> {
    const remote = this.clients.get(id);
    if (remote === undefined) return;
    await remote.served;
    const last = await this.unlessLeft(this.calls.disconnect(id));
    if (last !== undefined) noteReport(remote, last);
    this.clients.delete(id);
  }

  async acquire(id: number): Promise<void> {
    const remote = this.clients.get(id);
    if (remote === undefined) throw closed();
    await remote.client.session.right.acquire();
  }

  async handOver(isRequired: boolean): Promise<ReadonlyMap<number, DetachedSocket>> {
    return new Map(await this.calls.handOver(isRequired));
  }

  private async unlessLeft<T>(call: Promise<T>): Promise<T | undefined> {
    try {
      return await call;
    } catch (error) {
      if (this.hasLeft) return undefined;
      throw error;
    }
  }

  /** Every call carries the rules, so a FLUSH that ends write-back finds write-through in force. */
  private async call(name: string, values: unknown[]): Promise<unknown> {
    const { worker, instance } = this.parts;
    const rules = [...this.clients].map(([id, { client }]) => [id, client.rules()] as const);
    const update = { serial: ++this.rulesSerial, rules };
    const reply = this.hasLeft ? undefined : await worker.call({ instance, update, name, values });
    this.hasLeft ||= reply === undefined || name === 'close' || name === 'handOver';
    if (reply === undefined) throw closed();
    if (reply.report.serial > this.report.serial) this.adopt(reply.report);
    return reply.result;
  }

  private adopt(report: VolumeReport): void {
    this.report = report;
    for (const one of report.connections) {
      const remote = this.clients.get(one.id);
      if (remote === undefined) continue;
      noteReport(remote, one);
      if (one.hasEnded) remote.client.connection.destroy();
    }
    const { failure } = report;
    if (failure === undefined || this.failed !== undefined) return;
    const facts = { volumeId: this.id };
    this.failed = new Failure(failure.kind, failure.code, failure.sentence, { facts });
    this.ending.abort(this.failed);
  }
}

function noteReport(remote: RemoteClient, { counts, isClosed }: ConnectionReport): void {
  if (isClosed) remote.client.terms.attachment.noteEnd?.('closed');
  const added = countsSince(remote.counts, counts);
  if (!added.some((count) => count > 0) || added.some((count) => count < 0)) return;
  remote.counts = counts;
  const { connection, terms, session } = remote.client;
  terms.attachment.meter?.merge(added);
  connection.count(added);
  if (added[ioOffsets.read] !== 0 || added[ioOffsets.write] !== 0) session.noteRead(0, 0);
}
