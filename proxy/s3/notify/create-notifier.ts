/**
 * Sends bucket notifications at least once (../DESIGN.md). For each rule that may match a change:
 *
 * 1. Store an intent in the queue of the project and the target, or refuse if it is full.
 * 2. Make the change.
 * 3. Replace the intent by the event. Only then is the request acknowledged.
 * 4. Send the event in the background, and delete it.
 *
 * An intent that a crash leaves behind is resolved by settling the object's row and reading it.
 */
import { isFailure, randomHex, repeat, Undo } from '#common';
import { type DeleteOutcome, isRefusal } from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import { notificationDocument } from '../config/notification.ts';
import { BacklogReport } from './backlog-report.ts';
import { Courier, type CourierOptions } from './courier.ts';
import { type DeletionGroup, deliveredName, type EventName } from './event-names.ts';
import type { EventQueue } from './event-queue.ts';
import { HeldQueues, renewalMs } from './held-queues.ts';
import { BacklogFull, type EventSubject, type Notifier } from './notifier.ts';
import { type Intent, type Outcome, outcomeOf, type QueueEntry } from './queue-entry.ts';
import { findTarget, mayUse, unknownTarget } from './targets.ts';

export interface NotifierOptions extends CourierOptions {
  /** Only the main thread adopts the queues of workers that have ended. */
  readonly isMainThread: boolean;
  /** While true, another API node reports the cluster's backlog. */
  readonly isPaused?: (() => boolean) | undefined;
}

/** A rule that selects some of a request's possible events. */
interface Subscription {
  readonly rule: string;
  readonly target: string;
  readonly names: Intent['names'];
}

interface StoredEntry {
  readonly queue: EventQueue;
  readonly slot: number;
  readonly entry: QueueEntry;
}

interface Change<T> {
  readonly kind: Intent['kind'];
  readonly possible: readonly EventName[];
  run(): Promise<T>;
  outcomeOf(result: T): Outcome;
}

/** Without targets, only queues of former targets can exist. */
const withoutTargetsMs = 60_000;
const userAgentLengthMax = 256;

export function createNotifier(options: NotifierOptions): Notifier {
  const outbox = new Outbox(options);
  const hasRules = ({ container }: EventSubject) =>
    container.system[notificationDocument.field] !== undefined;
  return {
    formatOf: async (arn, account) => {
      const target = findTarget(options.targets, arn);
      const isUsable = target && (await mayUse(target, account, options.authenticator));
      return isUsable ? target.format : undefined;
    },
    creating: (subject, event, run) =>
      hasRules(subject)
        ? outbox.change(subject, {
            kind: 'create',
            possible: [event],
            run,
            outcomeOf: ({ info }) => outcomeOf(event, info),
          })
        : run(),
    deleting: (subject, group, run) =>
      hasRules(subject) ? outbox.change(subject, deletion(subject, group, run)) : run(),
    updating: (subject, event, run) =>
      hasRules(subject)
        ? outbox.change(subject, {
            kind: 'update',
            possible: [event],
            run,
            outcomeOf: (info) => outcomeOf(event, info),
          })
        : run(),
    accessed: (subject, event, info) =>
      hasRules(subject) ? outbox.access(subject, outcomeOf(event, info)) : undefined,
    close: () => outbox.close(),
  };
}

/** A request that names a version removes it, even if it is a delete marker. */
function deletion(
  { versionId }: EventSubject,
  group: DeletionGroup,
  run: () => Promise<DeleteOutcome>,
): Change<DeleteOutcome> {
  const [removed, marked] = [`${group}:Delete`, `${group}:DeleteMarkerCreated`] as const;
  const mayMark = versionId === undefined;
  return {
    kind: 'delete',
    possible: mayMark ? [removed, marked] : [removed],
    run,
    outcomeOf: (done) => ({
      event: mayMark && done.deleteMarker === true ? marked : removed,
      versionId: done.versionId,
    }),
  };
}

class Outbox {
  private readonly options: NotifierOptions;
  private readonly report: BacklogReport;
  private readonly courier: Courier;
  private readonly queues: HeldQueues;
  private readonly opened = new Undo();
  private isWatching: boolean;

  constructor(options: NotifierOptions) {
    const { clock, log, random, targets, isMainThread } = options;
    this.options = options;
    this.report = new BacklogReport(options);
    this.courier = new Courier(options, this.report);
    this.queues = new HeldQueues(this.courier, randomHex(random, 8));
    this.isWatching = isMainThread;
    if (targets.size === 0 && !isMainThread) return;
    const everyMs = targets.size === 0 ? withoutTargetsMs : renewalMs;
    const run = () => this.maintain();
    repeat({ name: 'notification queues', everyMs, clock, log, run }, this.opened);
  }

  async change<T>(subject: EventSubject, change: Change<T>): Promise<T> {
    const { kind } = change;
    const intents = await this.storeAll(
      this.subscriptionsOf(subject, change.possible).map(({ rule, target, names }) => {
        const intent = { kind, names, versionId: subject.versionId };
        const entry = { ...this.entryOf(subject, rule), intent };
        return this.store(subject, target, entry);
      }),
    );
    let result: T;
    try {
      result = await change.run();
    } catch (error) {
      for (const { queue, slot, entry } of intents)
        if (hasChangedNothing(error)) queue.discard(slot);
        else queue.deliver(slot, entry);
      throw error;
    }
    const outcome = change.outcomeOf(result);
    await Promise.all(intents.map((stored) => this.commit(stored, outcome)));
    return result;
  }

  async access(subject: EventSubject, outcome: Outcome): Promise<void> {
    const queued = this.subscriptionsOf(subject, [outcome.event]).map(
      async ({ rule, target, names }) => {
        const events = this.courier.eventsOf([outcome], names, target);
        const entry = { ...this.entryOf(subject, rule), events };
        try {
          const { queue, slot } = await this.store(subject, target, entry);
          queue.deliver(slot, entry);
        } catch (error) {
          if (!isFailure(error) || error.kind === 'bug') throw error;
          this.report.lose(subject.container.name, error);
        }
      },
    );
    await Promise.all(queued);
  }

  async close(): Promise<void> {
    await this.opened.run();
    await this.courier.close(() => this.queues.stop());
    await this.queues.release().catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      this.options.log.warn({ err: error }, 'queued notifications wait until their lease expires');
    });
  }

  private async maintain(): Promise<void> {
    const { targets, isMainThread, isPaused } = this.options;
    if (!this.isWatching && this.queues.isIdle) return;
    await this.queues.renew();
    if (!isMainThread) return;
    const hasTarget = (name: string) => targets.has(name);
    await this.queues.adopt(hasTarget);
    const all = this.queues.summaries();
    this.report.show(isPaused?.() === true ? [] : all, hasTarget);
    this.isWatching = targets.size > 0 || all.length > 0;
  }

  private subscriptionsOf(
    { container, key }: EventSubject,
    possible: readonly EventName[],
  ): readonly Subscription[] {
    return (documentOf(notificationDocument, container) ?? []).flatMap((rule) => {
      if (!key.startsWith(rule.prefix) || !key.endsWith(rule.suffix)) return [];
      const target = findTarget(this.options.targets, rule.target);
      const names = possible.flatMap((event) => {
        const name = deliveredName(event, rule.events, target?.format ?? 'amazon');
        return name === undefined ? [] : [[event, name] as const];
      });
      if (names.length === 0) return [];
      if (target !== undefined)
        return [{ rule: rule.id, target: target.name, names: Object.fromEntries(names) }];
      this.report.lose(container.name, unknownTarget(rule.target));
      return [];
    });
  }

  private entryOf({ by, container, key }: EventSubject, rule: string): QueueEntry {
    const request = typeof by === 'string' ? undefined : by;
    const fallback = by === 'swift' || by === 'restore' ? by : 'anonymous';
    return {
      rule,
      bucket: container.name,
      key,
      startedUs: this.options.clock.nowUs(),
      principal: request?.caller?.identity.userId ?? fallback,
      sourceIp: request?.clientIp ?? '',
      userAgent: request?.head.headers.get('user-agent')?.slice(0, userAgentLengthMax) ?? '',
      requestId: request?.requestId ?? '',
      hostId: request?.hostId ?? '',
      events: [],
    };
  }

  /** All or none. */
  private async storeAll(writes: readonly Promise<StoredEntry>[]): Promise<StoredEntry[]> {
    const results = await Promise.allSettled(writes);
    const stored = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed === undefined) return stored;
    for (const { queue, slot } of stored) queue.discard(slot);
    throw failed.reason;
  }

  private async store(
    { container: { account } }: EventSubject,
    target: string,
    entry: QueueEntry,
  ): Promise<StoredEntry> {
    await this.queues.cover(this.queues.queueFor({ target, account }));
    // An empty queue may have been dropped during a long wait.
    const queue = this.queues.queueFor({ target, account });
    const { notificationsMax } = this.options.settings;
    const isRead = entry.intent === undefined;
    // Reads leave half of the backlog to changes, so that readers cannot block writers.
    if (this.queues.backlogOf(queue) >= (isRead ? notificationsMax / 2 : notificationsMax)) {
      if (!isRead) this.report.refused.inc({ target });
      throw new BacklogFull(target);
    }
    const slot = queue.reserve();
    try {
      await queue.store(slot, entry, { frees: entry.intent?.kind === 'delete' });
      await this.queues.cover(queue);
    } catch (error) {
      queue.discard(slot);
      throw error;
    }
    return { queue, slot, entry };
  }

  private async commit({ queue, slot, entry }: StoredEntry, outcome: Outcome): Promise<void> {
    const events = this.courier.eventsOf([outcome], entry.intent?.names ?? {}, queue.name.target);
    if (events.length === 0) return queue.discard(slot);
    const committed = { ...entry, intent: undefined, events };
    try {
      // The change is made, so full devices must take this too.
      await queue.store(slot, committed, { frees: true });
      await this.queues.cover(queue);
    } finally {
      queue.deliver(slot, committed);
    }
  }
}

function hasChangedNothing(error: unknown): boolean {
  if (!isFailure(error)) return false;
  const { kind, code } = error;
  return isRefusal(error) || code === 'body-aborted' || /^(invalid|denied|missing)$/.test(kind);
}
