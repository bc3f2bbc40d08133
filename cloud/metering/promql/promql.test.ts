import { expect, it } from 'vitest';
import { Budget } from '#common';
import { withCode } from '#common/testing/failures';
import { evaluateInstant } from './evaluate.ts';
import { compileMatchers } from './matchers.ts';
import { parseQuery } from './parse.ts';
import { keyOf, type Labels, type Series } from './series.ts';

const minuteMs = 60_000;

/** One value per minute, starting at time zero. */
const series = (labels: Labels, values: readonly number[]): Series => ({
  labels,
  values,
  times: values.map((_, at) => at * minuteMs),
});

const stored: readonly Series[] = [
  series({ __name__: 'sent', host: 'a', disk: 'x' }, [0, 60, 120, 180, 30, 90]),
  series({ __name__: 'sent', host: 'a', disk: 'y' }, [5, 5, 5, 5, 5, 5]),
  series({ __name__: 'sent', host: 'b', disk: 'x' }, [0, 6, 12, 18, 24, 30]),
  series({ __name__: 'info', host: 'a', room: 'cellar' }, [1, 1, 1, 1, 1, 1]),
  series({ __name__: 'info', host: 'b', room: 'roof' }, [1, 1, 1, 1, 1, 1]),
  series({ __name__: 'took', le: '1' }, [10, 10, 10, 10, 10, 10]),
  series({ __name__: 'took', le: '2' }, [30, 30, 30, 30, 30, 30]),
  series({ __name__: 'took', le: '+Inf' }, [40, 40, 40, 40, 40, 40]),
];

const newBudget = () =>
  new Budget({
    subject: 'The query',
    remedy: '',
    valuesMax: 100_000,
    bytesMax: 1_000_000,
    processorMsMax: 600_000,
  });

async function ask(query: string, atMinute = 5): Promise<unknown> {
  const atMs = atMinute * minuteMs;
  const budget = newBudget();
  const result = await evaluateInstant(parseQuery(query, budget), {
    startMs: atMs,
    endMs: atMs,
    stepMs: 0,
    lookbackMs: 5 * minuteMs,
    budget,
    find: async (matchers) =>
      stored.filter(({ labels }) => compileMatchers(matchers, budget)(labels)),
  });
  if (typeof result !== 'object') return result;
  return Object.fromEntries(
    result.map(({ labels, value }) => [
      Object.entries(labels)
        .map((pair) => pair.join('='))
        .join(' '),
      Math.round(value * 1e9) / 1e9,
    ]),
  );
}

it('gives the day of the year as a whole number, also before 1970', async () => {
  expect(await ask('day_of_year(vector(1820879527)) == bool 256')).toEqual({ '': 1 });
  expect(await ask('day_of_year(vector(-1))')).toEqual({ '': 365 });
});

it('gives the same results as Prometheus', async () => {
  for (const [query, expected] of [
    ['-2 ^ 2 + 7 % 4', -1],
    ['sent{host="a", disk!="y"}', { '__name__=sent host=a disk=x': 90 }],
    ['sent{host=~"a|c", disk="x"} offset 3m', { '__name__=sent host=a disk=x': 120 }],
    ['sent{host="b"} @ 60', { '__name__=sent host=b disk=x': 6 }],
    // A counter reset is compensated.
    ['increase(sent{host="a", disk="x"}[5m])', { 'host=a disk=x': 262.5 }],
    ['rate(sent{host="b"}[2m])', { 'host=b disk=x': 0.1 }],
    ['irate(sent{host="a", disk="x"}[2m])', { 'host=a disk=x': 1 }],
    ['sum by (host) (sent)', { 'host=a': 95, 'host=b': 30 }],
    ['topk(1, sent)', { '__name__=sent host=a disk=x': 90 }],
    ['count without (disk) (sent > bool 20)', { 'host=a': 2, 'host=b': 1 }],
    [
      'sum by (host) (sent) * on (host) group_left (room) info',
      { 'host=a room=cellar': 95, 'host=b room=roof': 30 },
    ],
    [
      'sent{disk="x"} > on (host, disk) sent{disk="x"} offset 1m',
      { 'host=a disk=x': 90, 'host=b disk=x': 30 },
    ],
    ['sent unless on (disk) sent{disk="x"}', { '__name__=sent host=a disk=y': 5 }],
    ['histogram_quantile(0.5, took)', { '': 1.5 }],
    ['max_over_time(sum(sent)[5m:1m])', { '': 203 }],
    ['absent(nothing{host="c"})', { 'host=c': 1 }],
    [
      'label_replace(info{host="a"}, "floor", "$1-1", "room", "(.).*")',
      { '__name__=info host=a room=cellar floor=c-1': 1 },
    ],
    ['scalar(sum(sent)) / 5', 25],
    ['label_join(vector(1), "a", "-", "constructor", "b")', { 'a=-': 1 }],
    ['label_replace(vector(1), "a", "$$$x-$1$2$constructor", "", "(?P<x>b?)")', { 'a=$-': 1 }],
    ['sum by (toString) (info)', { '': 2 }],
    ['clamp_max(vector(time()), 7)', { '': 7 }],
  ] as const)
    expect([query, await ask(query)]).toEqual([query, expected]);
});

it('rejects invalid queries, and those that exceed the budget', async () => {
  for (const [query, why] of [
    ['sum(', 'parse error'],
    ['{host!="a"}', 'at least one non-empty matcher'],
    ['sent[5m]', 'range vector'],
    ['sent + on (host) sent', 'many-to-many'],
    ['sent * on (host) info', 'group_left'],
    ['1 > 2', 'BOOL'],
    ['sent and 1', 'set operator'],
    ['abs(sent, 1)', 'expected 1 argument(s) in call to "abs", got 2'],
    ['clamp_min(sent)', 'expected 2 argument(s)'],
    ['round(sent, 1, 2)', 'at most 2'],
    ['sum(1, sent)', 'expected 1 argument(s)'],
    ['topk(sent)', 'expected 2 argument(s)'],
    ['rate(sent)', 'expected type range vector'],
    ['quantile_over_time(sent[5m], 0.5)', 'expected type scalar'],
    ['label_join(sent, "a", ",", host)', 'expected type string'],
    ['sent + bool sent', 'bool modifier'],
    ['sent + on (host) 1', 'vector matching'],
    ['sent or on (host) group_left info', 'no grouping'],
    ['foreach(sent)', 'parse error'],
    ['sent{host=~"("}', 'parse error'],
    ['avg_over_time(sum(sent)[1d:1s])', 'limit of 100,000 values'],
    ['"\\UFFFFFFFF"', 'not a valid Unicode'],
  ] as const)
    await expect(ask(query), query).rejects.toThrow(withCode(['invalid', 'limit-exceeded'], why));
  // A JavaScript regular expression would backtrack indefinitely here.
  const long = `${'a'.repeat(60)}!`;
  expect(compileMatchers([{ name: 'x', op: '=~', value: '(a+)+' }], newBudget())({ x: long })).toBe(
    false,
  );
  expect(keyOf({ b: '1', a: '2' })).toBe(keyOf({ a: '2', b: '1' }));
});
