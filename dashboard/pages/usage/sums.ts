/** Sums of usage: hours, and quantities multiplied by hours. */
import type { Period, Span } from '../../api/usage/spans.ts';

export interface UsageTotals {
  /** Also the sort key within a resource type. */
  readonly hours: number;
  readonly count: number;
  /** Multiplied by hours. */
  readonly cpus: number;
  readonly memoryGib: number;
  readonly gib: number;
}

const hourMs = 3_600_000;
const mibPerGib = 1024;
const bytesPerGib = 1024 ** 3;

export function hoursOf({ from, to }: Span, { start, end }: Period, nowMs: number): number {
  const begun = Math.max(Date.parse(from), start.getTime());
  const ended = Math.min(to === null ? nowMs : Date.parse(to), end.getTime(), nowMs);
  return Math.max(0, ended - begun) / hourMs;
}

const numberIn = ({ facts }: Span, name: string): number => Number(facts[name] ?? 0);

/** Storage of any resource type. */
const gibOf = (span: Span): number =>
  numberIn(span, 'size_gib') +
  numberIn(span, 'disk_gib') +
  numberIn(span, 'ephemeral_gib') +
  (numberIn(span, 'size_bytes') + numberIn(span, 'bytes')) / bytesPerGib;

export function sumOf(spans: readonly Span[], period: Period, nowMs: number): UsageTotals {
  const sum = { hours: 0, cpus: 0, memoryGib: 0, gib: 0 };
  for (const span of spans) {
    const hours = hoursOf(span, period, nowMs);
    sum.hours += hours;
    sum.cpus += hours * numberIn(span, 'vcpus');
    sum.memoryGib += (hours * numberIn(span, 'memory_mib')) / mibPerGib;
    sum.gib += hours * gibOf(span);
  }
  return { ...sum, count: new Set(spans.map(({ resource_id: id }) => id)).size };
}
