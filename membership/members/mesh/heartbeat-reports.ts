/** Values that the parts of a member exchange in heartbeats (docs/formats/member-calls.md). */

export interface HeartbeatReport<Report> {
  /** The value for an answer to `caller`. It is sent twice a second, so it must be small. */
  write(caller: string): Report;
  /**
   * Called for each answer of `member`. The report is undefined if its release does not send it.
   * `sentMs` is the monotonic time at which the heartbeat was sent.
   */
  read(member: string, report: Report | undefined, sentMs: number): void;
}

export type Reports = Readonly<Record<string, unknown>>;

export class HeartbeatReports {
  private readonly parts = new Map<string, HeartbeatReport<unknown>>();

  add<Report>(name: string, part: HeartbeatReport<Report>): void {
    this.parts.set(name, part);
  }

  write(caller: string): Reports {
    return Object.fromEntries([...this.parts].map(([name, part]) => [name, part.write(caller)]));
  }

  read(member: string, reports: Reports | undefined, sentMs: number): void {
    for (const [name, part] of this.parts) part.read(member, reports?.[name], sentMs);
  }
}
