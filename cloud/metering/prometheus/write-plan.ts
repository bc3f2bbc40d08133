/** The task that turns a remote write body into a write plan, and charges for storing it. */
import { createHash } from 'node:crypto';
import type { Budget, TaskContext } from '#common';
import { keyOf, nameLabel, withoutMetricName } from '../promql/series.ts';
import { dayOf, timeUsMax } from '../store/parts.ts';
import type { Value } from '../store/varints.ts';
import { costs } from '../work/costs.ts';
import { decodeWriteRequest, type WrittenSeries } from './write-request.ts';

/** Series with equal labels apart from the metric name. */
export interface WrittenGroup {
  readonly id: string;
  readonly labels: string;
  readonly series: readonly {
    readonly name: string;
    readonly timesUs: readonly number[];
    readonly values: readonly Value[];
  }[];
}

export interface WritePlan {
  readonly groups: readonly WrittenGroup[];
  readonly refusal: string | undefined;
}

const labelsMax = 4_096;
const sampleCost = 60;

export function planWrite(body: Uint8Array, { budget }: TaskContext): WritePlan {
  const packed = Buffer.from(body.buffer, body.byteOffset, body.length);
  const checked = decodeWriteRequest(packed, budget).map(check);
  const written = checked.filter(({ samples }) => samples.length > 0);
  const groups = [...Map.groupBy(written, ({ key }) => key)].map(([key, all]) =>
    groupOf(key, all, budget),
  );
  const refused = checked.filter(({ problem }) => problem !== undefined);
  const [first] = refused;
  const refusal =
    first &&
    `Samples of ${refused.length} series were refused, and all others stored. Series ${JSON.stringify(first.labels).slice(0, 200)}: ${first.problem?.slice(0, 200)}`;
  return { groups, refusal };
}

function groupOf(key: string, all: readonly Checked[], budget: Budget): WrittenGroup {
  const days = new Set<number>();
  const series = all.map(({ labels, samples }) => {
    budget.charge(samples.length * sampleCost);
    const timesUs = samples.map(({ timeMs }) => timeMs * 1_000);
    for (const timeUs of timesUs) days.add(dayOf(timeUs));
    return { name: labels[nameLabel] ?? '', timesUs, values: samples.map(({ value }) => value) };
  });
  budget.charge(days.size * costs.partWrite);
  const labels = JSON.stringify(withoutMetricName(all[0]?.labels ?? {}));
  return { id: createHash('sha256').update(key).digest('hex'), labels, series };
}

interface Checked extends WrittenSeries {
  readonly key: string;
  readonly problem: string | undefined;
}

function check(series: WrittenSeries): Checked {
  const { labels } = series;
  const key = keyOf(withoutMetricName(labels));
  const labelProblem = series.labelProblem ?? limitProblem(labels[nameLabel] ?? '', key);
  if (labelProblem !== undefined) return { labels, key, samples: [], problem: labelProblem };
  const samples = series.samples.filter(({ timeMs }) => timeMs * 1_000 <= timeUsMax);
  const problem =
    samples.length < series.samples.length
      ? 'a timestamp is out of bounds; send milliseconds since 1970'
      : series.hasHistograms
        ? 'native histograms are not supported; send classic ones'
        : undefined;
  return { labels, key, samples, problem };
}

function limitProblem(name: string, key: string): string | undefined {
  if (name === '' || name.includes('/') || name.includes('\0'))
    return `it needs a label ${nameLabel} without "/" or NUL`;
  return key.length > labelsMax
    ? `its labels exceed ${labelsMax} characters; shorten or drop some`
    : undefined;
}
