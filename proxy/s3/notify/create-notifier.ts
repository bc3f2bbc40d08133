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
import { isFailure } from '#common';
import { type DeleteOutcome, isRefusal } from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import { notificationDocument } from '../config/notification.ts';
import { type DeletionGroup, deliveredName, type EventName } from './event-names.ts';
import type { EventQueue } from './event-queue.ts';
import { BacklogFull, type EventSubject, type Notifier } from './notifier.ts';
import { type Intent, type Outcome, outcomeOf, type QueueEntry } from './queue-entry.ts';
import { QueueWorker, type QueueWorkerOptions } from './queue-worker.ts';
import { findTarget, mayUse, type Target, targetsFor, unknownTarget } from './targets/target.ts';

/** A rule that selects some of a request's possible events. */
interface Subscription {
  readonly rule: string;
  readonly target: Target;
  readonly names: Intent['names'];
}

interface StoredEntry {
  readonly queue: EventQueue;
  readonly slot: number;
  readonly entry: QueueEntry;
  readonly target: Target;
}

interface Change<T> {
  readonly kind: Intent['kind'];
  readonly possible: readonly EventName[];
  run(): Promise<T>;
  outcomeOf(result: T): Outcome;
}

const userAgentLengthMax = 256;

export function createNotifier(options: QueueWorkerOptions): Notifier {
  const outbox = new Outbox(options);
  const hasRules = ({ container }: EventSubject) =>
    container.system[notificationDocument.field] !== undefined;
  return {
    formatOf: async (arn, account) => {
      const target = findTarget(await targetsFor(options.targets, [arn]), arn);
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
    close: () => outbox.worker.close(),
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
  readonly worker: QueueWorker;
  private readonly options: QueueWorkerOptions;

  constructor(options: QueueWorkerOptions) {
    this.options = options;
    this.worker = new QueueWorker(options);
  }

  async change<T>(subject: EventSubject, change: Change<T>): Promise<T> {
    const { kind } = change;
    const subscriptions = await this.subscriptionsOf(subject, change.possible);
    const intents = await this.storeAll(
      subscriptions.map(({ rule, target, names }) => {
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
    const { courier, report } = this.worker;
    const lose = (error: unknown): never[] => {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      report.lose(subject.container.name, error);
      return [];
    };
    const enqueue = async ({ rule, target, names }: Subscription) => {
      const events = courier.eventsOf([outcome], names, target.format);
      const entry = { ...this.entryOf(subject, rule), events };
      const { queue, slot } = await this.store(subject, target, entry);
      queue.deliver(slot, entry);
    };
    const subscriptions = await this.subscriptionsOf(subject, [outcome.event]).catch(lose);
    await Promise.all(subscriptions.map((one) => enqueue(one).catch(lose)));
  }

  private async subscriptionsOf(
    { container, key }: EventSubject,
    possible: readonly EventName[],
  ): Promise<readonly Subscription[]> {
    const namesOf = (events: readonly string[], format: Target['format']) =>
      possible.flatMap((event) => {
        const name = deliveredName(event, events, format);
        return name === undefined ? [] : [[event, name] as const];
      });
    const rules = (documentOf(notificationDocument, container) ?? []).filter(
      ({ prefix, suffix, events }) =>
        key.startsWith(prefix) &&
        key.endsWith(suffix) &&
        namesOf(events, 'amazon').length + namesOf(events, 'minio').length > 0,
    );
    if (rules.length === 0) return [];
    const arns = rules.map(({ target }) => target);
    const targets = await targetsFor(this.options.targets, arns);
    return rules.flatMap((rule) => {
      const target = findTarget(targets, rule.target);
      const names = namesOf(rule.events, target?.format ?? 'amazon');
      if (names.length === 0) return [];
      if (target !== undefined)
        return [{ rule: rule.id, target, names: Object.fromEntries(names) }];
      this.worker.report.lose(container.name, unknownTarget(rule.target));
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
    target: Target,
    entry: QueueEntry,
  ): Promise<StoredEntry> {
    const { notificationsMax } = this.options.settings;
    const isRead = entry.intent === undefined;
    const stored = await this.worker.append({ target: target.name, account }, entry, {
      // Reads leave half of the backlog to changes, so that readers cannot block writers.
      backlogMax: isRead ? notificationsMax / 2 : notificationsMax,
      frees: entry.intent?.kind === 'delete',
    });
    if (stored !== undefined) return { ...stored, entry, target };
    if (!isRead) this.worker.report.refused.inc({ target: target.name });
    throw new BacklogFull(target.name);
  }

  private async commit(
    { queue, slot, entry, target }: StoredEntry,
    outcome: Outcome,
  ): Promise<void> {
    const events = this.worker.courier.eventsOf(
      [outcome],
      entry.intent?.names ?? {},
      target.format,
    );
    if (events.length === 0) return queue.discard(slot);
    const committed = { ...entry, intent: undefined, events };
    try {
      // The change is made, so full devices must accept this write too.
      await queue.store(slot, committed, { frees: true });
      await this.worker.queues.cover(queue);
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
