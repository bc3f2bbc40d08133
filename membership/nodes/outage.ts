/** Logs an outage only when it starts, changes its cause, or ends. */
import { messageOf } from '#common';

interface Log {
  info(line: string): void;
  warn(line: string): void;
}

export class OutageLog {
  private readonly what: string;
  private readonly log: Log;
  private why: string | undefined;

  constructor(what: string, log: Log) {
    this.what = what;
    this.log = log;
  }

  failed(error: unknown): void {
    const why = messageOf(error);
    if (why === this.why) return;
    this.why = why;
    this.log.warn(`${this.what} is unreachable: ${why}`);
  }

  over(): void {
    if (this.why !== undefined) this.log.info(`${this.what} is reachable again`);
    this.why = undefined;
  }
}
