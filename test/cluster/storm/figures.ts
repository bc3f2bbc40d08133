/** Success rates and latencies by request kind and active fault, and recovery times. */

export const unanswered = 0;

interface Tally {
  asked: number;
  /** Requests with a 5xx status or no response. */
  failed: number;
  readonly tookMs: number[];
}

export class Figures {
  private readonly byRequest = new Map<string, Tally>();
  private readonly byFault = new Map<string, Tally>();
  private readonly recoveries = new Map<string, number[]>();
  fault = 'none';

  add(request: string, fault: string, status: number, tookMs: number): void {
    const hasFailed = status === unanswered || status >= 500;
    for (const tally of [tallyOf(this.byRequest, request), tallyOf(this.byFault, fault)]) {
      tally.asked += 1;
      if (hasFailed) tally.failed += 1;
      tally.tookMs.push(tookMs);
    }
  }

  addMended(fault: string, seconds: number): void {
    this.recoveries.set(fault, [...(this.recoveries.get(fault) ?? []), seconds]);
  }

  tell(): string {
    const all: Tally = { asked: 0, failed: 0, tookMs: [] };
    for (const { asked, failed, tookMs } of this.byFault.values()) {
      all.asked += asked;
      all.failed += failed;
      for (const ms of tookMs) all.tookMs.push(ms);
    }
    const rows = (tallies: Map<string, Tally>) =>
      [...tallies].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, tally]) => line(name, tally));
    return [
      '| | requests | answered without 5xx | p50 ms | p99 ms |',
      '|---|---|---|---|---|',
      ...[...rows(this.byRequest), ...rows(this.byFault), line('all', all)],
      '',
      '| fault | times | all devices well after, s: median | longest |',
      '|---|---|---|---|',
      ...[...this.recoveries].sort(([a], [b]) => (a < b ? -1 : 1)).map(recoveryLine),
    ].join('\n');
  }
}

function tallyOf(tallies: Map<string, Tally>, name: string): Tally {
  const tally = tallies.get(name) ?? { asked: 0, failed: 0, tookMs: [] };
  tallies.set(name, tally);
  return tally;
}

function line(name: string, { asked, failed, tookMs }: Tally): string {
  const sorted = tookMs.toSorted((a, b) => a - b);
  const percentile = (share: number) =>
    Math.round(sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0);
  const answered = asked === 0 ? 100 : (100 * (asked - failed)) / asked;
  return `| ${name} | ${asked} | ${answered.toFixed(2)} % | ${percentile(0.5)} | ${percentile(0.99)} |`;
}

function recoveryLine([fault, seconds]: [string, number[]]): string {
  const sorted = seconds.toSorted((a, b) => a - b);
  const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
  return `| ${fault} | ${sorted.length} | ${median.toFixed(1)} | ${(sorted.at(-1) ?? 0).toFixed(1)} |`;
}
