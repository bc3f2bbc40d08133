/**
 * What the queues of one worker share: the courier converts outcomes into events, and sends them.
 */

import { setMaxListeners } from 'node:events';
import {
  type Clock,
  FairGate,
  isFailure,
  type Logger,
  type Metrics,
  type Random,
  unlessLate,
  type WorkObservers,
} from '#common';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import type { ObjectService, Records } from '#objects';
import type { Authenticator } from '../../authenticator.ts';
import { documentOf } from '../config/bucket-document.ts';
import { notificationDocument } from '../config/notification.ts';
import type { S3Settings } from '../settings.ts';
import type { BacklogReport } from './backlog-report.ts';
import { eventDocument } from './event-document.ts';
import type { QueueName, QueueParts } from './event-queue.ts';
import { abandonedMs } from './held-queues.ts';
import type { AnyEntry, Intent, Outcome, QueuedEvent, QueueEntry } from './queue-entry.ts';
import { recoverOutcomes } from './recover-outcomes.ts';
import {
  findTarget,
  mayUse,
  type Target,
  type TargetDirectory,
  targetsFor,
  unknownTarget,
  unlistedProject,
} from './targets/target.ts';

export interface CourierOptions {
  readonly objects: Pick<ObjectService, 'records' | 'containers' | 'objects' | 'versions'>;
  readonly targets: TargetDirectory;
  /** While this gate is closed, events stay queued as if the target were down. */
  readonly outgoing?: OutgoingGate | undefined;
  /** If absent, a target's projects are known only by ID. */
  readonly authenticator?: Pick<Authenticator, 'findOwner'>;
  readonly settings: Pick<S3Settings, 'notificationsMax' | 'region'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly metrics: Metrics;
}

/** The limits of each target's gate. The queues bound the waiters. */
const gateOptions = { name: 'notifications', inFlightMax: 16, waitingMax: 1_000_000 };
const closeMs = 5_000;

export class Courier implements QueueParts {
  readonly records: Records;
  readonly clock: Clock;
  readonly closing: AbortSignal;
  private readonly options: CourierOptions;
  private readonly report: BacklogReport;
  private readonly closer = new AbortController();
  /** Each target has its own gate, so that a target that is down delays no other target. */
  private readonly gates = new Map<string, FairGate>();
  /** By name: since when this worker has found no such target. */
  private readonly missingMs = new Map<string, number>();
  private sequence = 0n;

  constructor(options: CourierOptions, report: BacklogReport) {
    this.options = options;
    this.report = report;
    this.records = options.objects.records;
    this.clock = options.clock;
    this.closing = this.closer.signal;
    setMaxListeners(0, this.closing);
  }

  /** The outcomes that have a name in `names`, with what the target's format shows. */
  eventsOf(
    outcomes: readonly Outcome[],
    names: Intent['names'],
    format: Target['format'] | undefined,
    timeUs = this.clock.nowUs(),
  ): readonly QueuedEvent[] {
    const isMinio = format === 'minio';
    return outcomes.flatMap(({ event, ...details }) => {
      const name = names[event];
      if (name === undefined) return [];
      const { contentType: _type, metadata: _metadata, ...forAmazon } = details;
      const order = (BigInt(Math.floor(timeUs)) << 12n) + (this.sequence++ & 4095n);
      const sequencer = order.toString(16).toUpperCase();
      return [{ ...(isMinio ? details : forAmazon), name, timeUs, sequencer }];
    });
  }

  async recover(queue: QueueName, entry: QueueEntry, intent: Intent): Promise<QueueEntry> {
    const target = await this.findNamed(queue.target);
    // Taken first, so that a change that follows the lookup has a later sequencer.
    const timeUs = this.clock.nowUs();
    const change = { ...entry, ...intent, account: queue.account };
    const outcomes = await recoverOutcomes(this.options.objects, change);
    const events = this.eventsOf(outcomes, intent.names, target?.format, timeUs);
    return { ...entry, intent: undefined, events };
  }

  async send({ target: name, account }: QueueName, entry: AnyEntry): Promise<void> {
    const { settings, authenticator } = this.options;
    const target = await this.findNamed(name);
    const isAbandoned = this.noteMissing(name, target === undefined) >= abandonedMs;
    if (target === undefined) {
      if (!isAbandoned) throw unknownTarget(name);
      return this.report.lose('bucket' in entry ? entry.bucket : undefined, unknownTarget(name));
    }
    passGate(this.options.outgoing, 'send notifications');
    const gate = this.gates.getOrInsertComputed(name, () => new FairGate(gateOptions));
    const send = async (document: string, key?: string) => {
      await gate.within(account, () => target.send(document, key), this.closing);
      this.report.delivered.inc({ target: name });
    };
    if ('document' in entry) return await send(entry.document);
    if (!(await mayUse(target, account, authenticator))) {
      // Events of an earlier rule stay queued until the operator has decided.
      if (await this.hasRule(account, entry.bucket, target.name))
        throw unlistedProject(name, account);
      return this.report.lose(entry.bucket, unlistedProject(name, account));
    }
    const context = { format: target.format, account, region: settings.region };
    for (const event of entry.events)
      await send(eventDocument(entry, event, context), `${entry.bucket}/${entry.key}`);
  }

  /** Returns for how long the target has been missing. */
  noteMissing(name: string, isMissing: boolean): number {
    const nowMs = this.clock.monotonicMs();
    if (isMissing) return nowMs - this.missingMs.getOrInsert(name, nowMs);
    this.missingMs.delete(name);
    return 0;
  }

  /**
   * `settle` waits for the deliveries in progress. Slow deliveries are cut off, and stay queued.
   */
  async close(settle: () => Promise<void>): Promise<void> {
    this.closer.abort();
    const settled = settle();
    await unlessLate(this.clock, closeMs, settled);
    await this.options.targets.close();
    await settled;
  }

  private async findNamed(name: string): Promise<Target | undefined> {
    return (await targetsFor(this.options.targets, [name])).get(name);
  }

  private async hasRule(account: string, bucket: string, target: string): Promise<boolean> {
    const { objects } = this.options;
    const targets = await this.options.targets.recent();
    try {
      const rules = documentOf(
        notificationDocument,
        await objects.containers.open(account, bucket),
      );
      return (rules ?? []).some((rule) => findTarget(targets, rule.target)?.name === target);
    } catch (error) {
      if (isFailure(error, 'missing')) return false;
      throw error;
    }
  }
}
