/** The tasks that read the measures of one metric. */
import type { Budget, TaskContext } from '#common';
import { MeasureReader, type PartSource } from '../store/measure-reader.ts';
import { costs } from '../work/costs.ts';
import { type ReadOptions, readSeries, resamplingOf, type Series } from './read.ts';
import { measureTime } from './times.ts';

export interface MetricQuery extends Omit<ReadOptions, 'resampling'> {
  readonly resample?: string | undefined;
}

export function readMetric(
  { resample, ...options }: MetricQuery,
  { host, budget }: TaskContext<PartSource>,
): Promise<Series[]> {
  const resampling = resample === undefined ? undefined : resamplingOf(resample);
  return readSeries(new MeasureReader(host, budget), { ...options, resampling });
}

export async function measuresText(
  question: MetricQuery,
  context: TaskContext<PartSource>,
): Promise<string> {
  const rows = (await readMetric(question, context)).flatMap(({ granularity, times, values }) => {
    chargeRows(times.length, context.budget);
    const seconds = typeof granularity === 'number' ? granularity / 1_000_000 : granularity;
    return times.map((time, at) => [measureTime(time), seconds, values[at] ?? null]);
  });
  return JSON.stringify(rows);
}

/** The memory of a row, as an array and as text. */
const rowBytes = 180;

export const chargeRows = (count: number, budget: Budget): void =>
  budget.charge(count * costs.measureRow, count * rowBytes);
