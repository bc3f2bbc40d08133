/** What the queues of one worker share: it turns outcomes into events, and sends them. */

import { setMaxListeners } from 'node:events';
import {
  type Clock,
  FairGate,
  isFailure,
  type Logger,
  type Metrics,
  type Random,
  unlessLate,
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
import type { Intent, Outcome, QueuedEvent, QueueEntry } from './queue-entry.ts';
import { recoverOutcomes } from './recover-outcomes.ts';
import { findTarget, mayUse, type Targets, unknownTarget, unlistedProject } from './targets.ts';

export interface CourierOptions {
  readonly objects: Pick<ObjectService, 'records' | 'containers' | 'objects' | 'versions'>;
  readonly targets: Targets;
  /** While it is closed, events stay queued as if the target were down. */
  readonly outgoing?: OutgoingGate;
  /** Without it, a target's projects are known only by ID. */
  readonly authenticator?: Pick<Authenticator, 'findOwner'>;
  readonly settings: Pick<S3Settings, 'notificationsMax' | 'region'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
}

/** For each target. The queues bound the waiters. */
const gateOptions = { name: 'notifications', inFlightMax: 16, waitingMax: 1_000_000 };
const closeMs = 5_000;

export class Courier implements QueueParts {
  readonly records: Records;
  readonly clock: Clock;
  readonly closing: AbortSignal;
  private readonly options: CourierOptions;
  private readonly report: BacklogReport;
  private readonly closer = new AbortController();
  /** Separate, so that a target that is down delays no other. */
  private readonly gates = new Map<string, FairGate>();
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
    target: string,
    timeUs = this.clock.nowUs(),
  ): readonly QueuedEvent[] {
    const isMinio = this.options.targets.get(target)?.format === 'minio';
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
    // Taken first, so that a change that follows the lookup has a later sequencer.
    const timeUs = this.clock.nowUs();
    const change = { ...entry, ...intent, account: queue.account };
    const outcomes = await recoverOutcomes(this.options.objects, change);
    const events = this.eventsOf(outcomes, intent.names, queue.target, timeUs);
    return { ...entry, intent: undefined, events };
  }

  async send({ target: name, account }: QueueName, entry: QueueEntry): Promise<void> {
    const { targets, settings, authenticator } = this.options;
    const target = targets.get(name);
    if (target === undefined) return this.report.lose(entry.bucket, unknownTarget(name));
    passGate(this.options.outgoing, 'send notifications');
    if (!(await mayUse(target, account, authenticator))) {
      // Events of an earlier rule stay queued until the operator has decided.
      if (await this.hasRule(account, entry.bucket, target.name))
        throw unlistedProject(name, account);
      return this.report.lose(entry.bucket, unlistedProject(name, account));
    }
    const gate = this.gates.get(name) ?? new FairGate(gateOptions);
    this.gates.set(name, gate);
    const context = { format: target.format, account, region: settings.region };
    for (const event of entry.events) {
      const send = () => target.send(eventDocument(entry, event, context));
      await gate.within(account, send, this.closing);
      this.report.delivered.inc({ target: name });
    }
  }

  /** `settle` waits for the deliveries in progress. Slow ones are cut off, and stay queued. */
  async close(settle: () => Promise<void>): Promise<void> {
    this.closer.abort();
    const settled = settle();
    await unlessLate(this.clock, closeMs, settled);
    await Promise.all([...this.options.targets.values()].map((target) => target.close()));
    await settled;
  }

  private async hasRule(account: string, bucket: string, target: string): Promise<boolean> {
    const { objects, targets } = this.options;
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
