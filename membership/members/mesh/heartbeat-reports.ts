/** Values that the parts of a member exchange in heartbeats (docs/formats/member-calls.md). */

export interface HeartbeatReport<Report> {
  /**
   * The value for an answer to `caller`. It is compared as JSON and sent when that has changed, so
   * it must contain no map or set, and should not change in an idle cluster.
   */
  write(caller: string): Report;
  /**
   * Called for each answer of `member`. The report is undefined if that member's release does not
   * send the report. `sentMs` is the monotonic time at which the heartbeat was sent.
   */
  read(member: string, report: Report | undefined, sentMs: number): void;
  /** While true, heartbeats keep their full pace in an idle cluster. */
  needsPace?(): boolean;
}

export type Reports = Readonly<Record<string, unknown>>;

export class HeartbeatReports {
  private readonly parts = new Map<string, HeartbeatReport<unknown>>();

  add<Report>(name: string, part: HeartbeatReport<Report>): void {
    this.parts.set(name, part);
  }

  write(caller: string): Reports {
    const reports: Record<string, unknown> = {};
    for (const [name, part] of this.parts) reports[name] = part.write(caller);
    return reports;
  }

  needsPace(): boolean {
    return this.parts.values().some((part) => part.needsPace?.() === true);
  }

  read(member: string, reports: Reports | undefined, sentMs: number): void {
    for (const [name, part] of this.parts) part.read(member, reports?.[name], sentMs);
  }
}
