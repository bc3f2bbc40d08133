/** The tasks that process user input. Each is read-only, and charges for its work in advance. */
import type { RepeatableTask, TaskFunction } from '#common';
import { inlineMax } from './costs.ts';
import * as exported from './thread.ts';

const module = new URL('./thread.ts', import.meta.url);

const task = <Input, Output, Host>(
  name: keyof typeof exported,
  run: TaskFunction<Input, Output, Host>,
): RepeatableTask<Input, Output, Host> => ({ module, name, run, inlineMax });

export const tasks = {
  servePrometheusRequest: task('servePrometheusRequest', exported.servePrometheusRequest),
  scrapePage: task('scrapePage', exported.scrapePage),
  planWrite: task('planWrite', exported.planWrite),
  matchNames: task('matchNames', exported.matchNames),
  computeAggregates: task('computeAggregates', exported.computeAggregates),
  measuresText: task('measuresText', exported.measuresText),
  readMetric: task('readMetric', exported.readMetric),
};
