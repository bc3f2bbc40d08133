/** The task that renders the scrape endpoint: the newest value of each series. */
import type { TaskContext } from '#common';
import { numberText } from '../promql/aggregate.ts';
import { sizeOf } from '../promql/label-sets.ts';
import { nameLabel } from '../promql/series.ts';
import { costs } from '../work/costs.ts';
import { type MetricSource, type Scope, SeriesFinder } from './find.ts';
import { lookbackMs } from './parameters.ts';

export async function scrapePage(
  { scope, nowMs }: { readonly scope: Scope; readonly nowMs: number },
  context: TaskContext<MetricSource>,
): Promise<Uint8Array> {
  const span = { fromMs: nowMs - lookbackMs, toMs: nowMs };
  const lines = (await new SeriesFinder(scope, context).series([], span)).map(
    ({ labels, times, values }) => {
      const { count, characters } = sizeOf(labels);
      context.budget.charge(count * costs.label + characters / 8, 4 * characters);
      const { [nameLabel]: name = '', ...rest } = labels;
      const shown = Object.entries(rest).map(([label, value]) => `${label}=${quoted(value)}`);
      return `${name}{${shown.join(',')}} ${numberText(values.at(-1) ?? Number.NaN)} ${Math.floor(times.at(-1) ?? 0)}\n`;
    },
  );
  return Buffer.from(lines.sort().join(''));
}

const quoted = (text: string) =>
  `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')}"`;
