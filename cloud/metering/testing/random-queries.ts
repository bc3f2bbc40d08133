/** Seeded, randomly nested PromQL queries that multiply work, over the series `requests`. */
import { seededRandom } from '#common';
import {
  aggregatesOf,
  counters,
  gauges,
  type MeteringRequest,
  origin,
  prometheusFormRequest,
  rangeQuery,
} from './oversized.ts';

const lengthMax = 16_384;

export function randomQuery(seed: number): MeteringRequest {
  const random = seededRandom(seed);
  const pick = <T>(...all: readonly [T, ...T[]]): T => all[random.below(all.length)] ?? all[0];
  const size = () => pick(1, 3, 30, 300);
  const label = () => pick('a', 'pod', 'job', 'le', '__name__', '__proto__');
  const labels = () => Array.from({ length: pick(0, 1, 2, 50) }, label).join();
  const duration = () => pick('1ms', '10s', '1m', '5m', '1h', '1d', '300y');
  const number = () => pick('0', '0.5', '3', '-1', '1e308', 'NaN', 'Inf', 'time()');
  const pattern = () => pick('(.*)', '(x*)*', '(.)(.*)', '(.?){200}.*', '(?i)\\\\pL*.*', 'pod-1.*');
  const shift = () =>
    pick('', '', '', ` offset ${duration()}`, ' offset -1h', ' @ end()', ' @ 1e300');
  const selector = () =>
    pick(
      'requests',
      `requests{pod=~"${pattern()}"}`,
      'requests{job="job-1"}',
      '{__name__=~"req.*"}',
    );
  const range = (depth: number) =>
    pick(
      () => `${selector()}[${duration()}]${shift()}`,
      () => `(${vector(depth)})[${duration()}:${pick('', duration())}]${shift()}`,
    )();
  const vector = (depth: number): string => {
    if (depth === 0) return pick(selector() + shift(), selector(), `vector(${number()})`);
    const inner = () => vector(depth - 1);
    const matching = () => pick('', `on (${labels()})`, `ignoring (${labels()})`);
    return pick(
      () =>
        `label_join(${inner()},"a","${'-'.repeat(size())}"${`,"${pick('a', label())}"`.repeat(size())})`,
      () =>
        `label_replace(${inner()},"a","${pick('$1', '$0', 'xyz').repeat(size())}","${label()}","${pattern()}")`,
      () =>
        `${pick('rate', 'max_over_time', 'deriv', 'stddev_over_time', 'changes')}(${range(depth - 1)})`,
      () => `quantile_over_time(${number()},${range(depth - 1)})`,
      () => `${pick('sum', 'stddev', 'max')} ${pick('by', 'without')} (${labels()}) (${inner()})`,
      () => `${pick('topk', 'quantile', 'histogram_quantile')}(${number()},${inner()})`,
      () => `count_values ${pick('by', 'without')} (${labels()}) ("a",${inner()})`,
      () => `${pick('abs', 'sort', 'timestamp', 'days_in_month', 'absent')}(${inner()})`,
      () => `(${inner()} ${pick('+', '>', '/', '== bool')} ${number()})`,
      () => `(${inner()} ${pick('or', 'and', 'unless', '*', '>=')} ${matching()} ${inner()})`,
      () => `(${inner()} * on () group_left (${labels()}) topk(1,${inner()}))`,
    )();
  };
  let query: string;
  do query = vector(1 + random.below(7));
  while (query.length > lengthMax);
  const steps = pick(1, 100, 1_000, 11_000);
  if (steps > 1) return rangeQuery(query, steps, pick(1, 10));
  return prometheusFormRequest('query', { query, time: `${origin + 5_000}` });
}

type Ordinary = (factor: number) => {
  readonly before: readonly MeteringRequest[];
  readonly request: MeteringRequest;
};

/** Typical queries, which scale with a factor. */
export const ordinaryQueries: Readonly<Record<string, Ordinary>> = {
  series: (factor) => ({
    before: counters(`series_${factor}`, 20 * factor, 500),
    request: rangeQuery(`sum by (job) (rate(series_${factor}[5m]))`, 500),
  }),
  steps: (factor) => ({
    before: counters(`steps_${factor}`, 20, 500 * factor),
    request: rangeQuery(`steps_${factor} / on (pod) steps_${factor}`, 500 * factor),
  }),
  metrics: (factor) => ({
    before: gauges(`metrics-${factor}`, { count: 15 * factor, points: 1_500, apart: 0 }),
    request: aggregatesOf(`metrics-${factor}`, '(aggregate mean (metric m* mean))'),
  }),
};
