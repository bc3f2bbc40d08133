/** Replicated data. Regions write all the time, so writes are modelled by their times. */
type Range = readonly [sinceUs: number, untilUs: number];

export class ReplicatedWrites {
  /** Keyed by this region's ID and the peer's: the sender's stored cursor. */
  confirmedUs = new Map<string, number>();
  /** By the region that wrote them, in order and without overlap. */
  received = new Map<string, readonly Range[]>();

  /** Returns whether there was a gap. */
  receive(from: string, sinceUs: number, untilUs: number): boolean {
    const before = this.received.get(from) ?? [];
    const merged: Range[] = [];
    for (const range of [...before, [sinceUs, untilUs] as const].sort((a, b) => a[0] - b[0])) {
      const last = merged.at(-1);
      if (last === undefined || last[1] < range[0]) merged.push(range);
      else merged[merged.length - 1] = [last[0], Math.max(last[1], range[1])];
    }
    this.received.set(from, merged);
    return before.some(([since]) => since > 0);
  }

  completeUntilUs(from: string): number {
    return this.received.get(from)?.find(([sinceUs]) => sinceUs === 0)?.[1] ?? 0;
  }

  copy(): ReplicatedWrites {
    const { confirmedUs, received } = this;
    return Object.assign(new ReplicatedWrites(), structuredClone({ confirmedUs, received }));
  }
}
