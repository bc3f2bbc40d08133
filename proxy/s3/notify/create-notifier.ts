/** Sends notifications in the background, from one bounded queue per target, and counts losses. */
import { setMaxListeners } from 'node:events';
import {
  backoffMs,
  type Clock,
  Counter,
  FairGate,
  isFailure,
  type Logger,
  type Metrics,
  messageOf,
} from '#common';
import { requestedDelayMs } from '#common/http/retry-after';
import { documentOf } from '../config/bucket-document.ts';
import { matchesEvent, notificationDocument } from '../config/notification.ts';
import type { S3Settings } from '../settings.ts';
import { eventDocument } from './event-document.ts';
import type { Notifier } from './notifier.ts';
import { parseTargets, type Target } from './targets.ts';

export interface NotifierOptions {
  readonly settings: Pick<S3Settings, 'notificationTargets' | 'notificationsMax' | 'region'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
}

interface Waiting {
  readonly target: Target;
  readonly document: string;
}

const inFlightMax = 16;
const attemptsMax = 8;
const backoff = { firstMs: 1_000, maxMs: 300_000 };

export function createNotifier(options: NotifierOptions): Notifier {
  const targets = parseTargets(options.settings.notificationTargets);
  const sender = new Sender(options);
  let sequence = 0n;
  return {
    hasTarget: (name) => findTarget(targets, name) !== undefined,
    notify: (request, happened) => {
      const rules = documentOf(notificationDocument, happened.container);
      if (rules === undefined) return;
      const nowUs = options.clock.nowUs();
      for (const rule of rules) {
        const target = findTarget(targets, rule.target);
        if (target === undefined || !matchesEvent(rule, `s3:${happened.event}`, happened.key))
          continue;
        sequence += 1n;
        const sequencer = ((BigInt(Math.floor(nowUs)) << 12n) + (sequence & 4095n))
          .toString(16)
          .toUpperCase();
        const details = { happened, request, configurationId: rule.id, nowUs, sequencer };
        sender.add(happened.container.account, {
          target,
          document: eventDocument({ ...details, region: options.settings.region }),
        });
      }
    },
    close: async () => {
      await sender.close();
      await Promise.all([...targets.values()].map((target) => target.close()));
    },
  };
}

/** `arn:aws:sns:REGION:ACCOUNT:NAME`, of which only the name matters here. */
function findTarget(targets: ReadonlyMap<string, Target>, arn: string): Target | undefined {
  return targets.get(arn) ?? targets.get(arn.slice(arn.lastIndexOf(':') + 1));
}

class Sender {
  private readonly options: NotifierOptions;
  private readonly lost: Counter;
  /** Separate, so that a target that is down delays no other. */
  private readonly gates = new Map<Target, FairGate>();
  private readonly running = new Set<Promise<void>>();
  private readonly closing = new AbortController();

  constructor(options: NotifierOptions) {
    this.options = options;
    setMaxListeners(0, this.closing.signal);
    this.lost = new Counter({
      name: 'pileus_s3_notifications_lost_total',
      help: 'Notifications dropped because the queue was full or the target did not accept them.',
      registers: [options.metrics],
    });
  }

  add(account: string, entry: Waiting): void {
    const run = this.run(account, entry).finally(() => this.running.delete(run));
    this.running.add(run);
  }

  /** Waits for deliveries in progress. Queued notifications are lost. */
  async close(): Promise<void> {
    this.closing.abort();
    await Promise.all(this.running);
  }

  private async run(account: string, entry: Waiting): Promise<void> {
    const waitingMax = this.options.settings.notificationsMax;
    const gate =
      this.gates.get(entry.target) ??
      new FairGate({ name: 'notifications', inFlightMax, waitingMax });
    this.gates.set(entry.target, gate);
    try {
      await gate.within(account, async () => {
        if (this.closing.signal.aborted) this.lost.inc();
        else await this.send(entry);
      });
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
      this.lost.inc();
    }
  }

  private async send({ target, document }: Waiting): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await target.send(document);
        return;
      } catch (error) {
        if (attempt >= attemptsMax || this.closing.signal.aborted) {
          this.lost.inc();
          this.options.log.warn({ reason: messageOf(error) }, 'dropped a bucket notification');
          return;
        }
        const delayMs = Math.max(backoffMs(attempt - 1, backoff), requestedDelayMs(error));
        // Unlike `retry`, closing only cuts the delay short, and one last attempt follows.
        await this.options.clock
          .sleep(Math.min(delayMs, backoff.maxMs), this.closing.signal)
          .catch(() => undefined);
      }
    }
  }
}
