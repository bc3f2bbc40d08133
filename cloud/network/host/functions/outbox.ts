/** Holds an instance's newest report and its events until the controller acknowledges them. */
import type { Clock, Logger } from '#common';
import type { Report } from './messages.ts';

type Summary = Omit<Report, 'serial' | 'events'>;

const eventsMax = 1_000;
const eventsPerReportMax = 100;

export class Outbox {
  private readonly log: Logger;
  /** Distinguishes its serials from those of an earlier process. */
  private readonly epoch: number;
  private count = 0;
  private summary: Summary | undefined;
  private events: unknown[] = [];
  private isChanged = false;
  private sent: Report | undefined;

  constructor(clock: Clock, log: Logger) {
    this.epoch = clock.nowUs();
    this.log = log;
  }

  put(summary: Summary): void {
    const { id: instance, error, restarts } = summary;
    if (error !== undefined && error !== this.summary?.error)
      this.log.error({ instance }, `a network function failed: ${error}`);
    if (restarts > (this.summary?.restarts ?? restarts) && error === undefined)
      this.log.warn({ instance, restarts }, 'restarted the daemon of a network function');
    this.isChanged ||= JSON.stringify(summary) !== JSON.stringify(this.summary);
    this.summary = summary;
  }

  add(events: readonly unknown[]): void {
    this.events = this.events.concat(events).slice(-eventsMax);
  }

  /** Undefined if there is nothing newer than `serial`. */
  after(serial: string): Report | undefined {
    const isAcknowledged = this.sent?.serial === serial;
    if (isAcknowledged && this.sent) this.sent = { ...this.sent, events: [] };
    if (this.summary === undefined) return undefined;
    if (isAcknowledged && !this.isChanged && this.events.length === 0) return undefined;
    const repeated = this.sent?.events ?? [];
    const events = [...repeated, ...this.events.splice(0, eventsPerReportMax - repeated.length)];
    this.sent = { ...this.summary, events, serial: `${this.epoch}.${++this.count}` };
    this.isChanged = false;
    return this.sent;
  }
}
