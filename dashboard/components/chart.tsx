/** Time-series charts with a period selector. */

import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { type Point, type SpanName, spans } from '../api/usage/measures.ts';
import { size, w } from '../i18n/index.ts';
import { language } from '../i18n/language.ts';
import { p } from '../i18n/overview.ts';
import { useDebouncedRequest } from '../live/use-debounced-request.ts';
import { Card, Empty } from './layout.tsx';
import { textOf } from './toasts.tsx';

export interface ChartData {
  readonly title: string;
  readonly series: Readonly<Record<string, readonly Point[]>>;
  readonly format: (value: number) => string;
  /** Draws warnings and failures, instead of two neutral series. */
  readonly showsErrors?: boolean;
}

/** Pairs times in seconds with their values, and leaves out the missing values. */
export const pointsOf = (times: readonly number[], values: readonly (number | null)[]): Point[] =>
  times.flatMap((time, at) => {
    const value = values[at];
    return typeof value === 'number' ? [[time * 1_000, value] as const] : [];
  });

interface MetricsProps {
  readonly id: string;
  readonly load: (span: SpanName) => Promise<readonly ChartData[]>;
}

const refreshMs = 60_000;

/** Polls, because new samples cause no event. */
export function Metrics({ id, load }: MetricsProps) {
  const span = useSignal<SpanName>('hour');
  const tick = useSignal(0);
  useEffect(() => {
    const timer = setInterval(() => {
      if (!document.hidden) tick.value++;
    }, refreshMs);
    return () => clearInterval(timer);
  }, []);
  const { found, refusal } = useDebouncedRequest(`${id} ${span.value} ${tick.value}`, () =>
    load(span.value),
  );
  const charts = found?.filter(({ series }) =>
    Object.values(series).some((points) => points.length > 0),
  );
  return (
    <Card
      title={p.server.load}
      actions={
        <div class="tabs">
          {(['hour', 'day', 'week'] as const).map((name) => (
            <button
              key={name}
              type="button"
              aria-current={name === span.value}
              onClick={() => (span.value = name)}
            >
              {p.server.spans[name]}
            </button>
          ))}
        </div>
      }
    >
      {refusal !== undefined && <p class="problem">{textOf(refusal)}</p>}
      {charts?.length === 0 && <Empty icon="usage" text={p.server.notMeasured} />}
      <div class="columns">
        {charts?.map((chart) => (
          <Chart
            key={chart.title}
            data={chart}
            endS={Date.now() / 1_000}
            lengthS={spans[span.value][0]}
            stepS={Math.max(spans[span.value][1], sampleS)}
          />
        ))}
      </div>
    </Card>
  );
}

const tickSeconds = [1, 2, 5, 10, 15, 30, 60, 180, 360, 720, 1_440, 2_880, 5_760].map(
  (minutes) => 60 * minutes,
);
const powersOfTwo = Array.from({ length: 53 }, (_, power) => 2 ** power);
/** The longest interval at which the cloud samples a metric. */
const sampleS = 300;

/** A null between distant samples breaks the line, so that an outage is not drawn over. */
function alignedData({ series }: ChartData, stepS: number): uPlot.AlignedData {
  const lines = Object.values(series).map(
    (points) => new Map(points.map(([atMs, value]) => [atMs / 1_000, value])),
  );
  const times = [...new Set(lines.flatMap((line) => [...line.keys()]))]
    .sort((a, b) => a - b)
    .flatMap((time, at, all) =>
      (all[at + 1] ?? time) - time > 2.5 * stepS ? [time, time + 1] : [time],
    );
  return [times, ...lines.map((line) => times.map((time) => line.get(time) ?? null))];
}

interface ChartProps {
  readonly data: ChartData;
  readonly endS: number;
  readonly lengthS: number;
  readonly stepS: number;
  readonly heightPx?: number;
}

export function Chart({ data, endS, lengthS, stepS, heightPx = 180 }: ChartProps) {
  const holder = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const element = holder.current;
    if (element === null) return;
    const style = getComputedStyle(element);
    const clock = new Intl.DateTimeFormat(
      language,
      lengthS > 86_400 ? { weekday: 'short', hour: 'numeric' } : { timeStyle: 'short' },
    );
    const axis = {
      stroke: () => style.color,
      font: `12px ${style.fontFamily}`,
      ticks: { show: false },
      grid: { stroke: () => style.borderTopColor, width: 1 },
    };
    const plot = new uPlot(
      {
        width: element.clientWidth,
        height: heightPx,
        cursor: { y: false, drag: { x: false } },
        scales: {
          x: { range: [endS - lengthS, endS] },
          y: {
            range: (_plot, _min, max) => [
              0,
              Math.max(max * 1.1 || 1, data.format === size ? 1_024 : 0),
            ],
          },
        },
        axes: [
          {
            ...axis,
            size: 30,
            space: 70,
            incrs: tickSeconds,
            values: (_, times) => times.map((time) => clock.format(time * 1_000)),
          },
          {
            ...axis,
            size: (_, labels) =>
              Math.max(62, ...(labels ?? []).map(({ length }) => 7 * length + 12)),
            space: 24,
            ...(data.format === size && { incrs: powersOfTwo }),
            values: (_, values) => values.map(data.format),
          },
        ],
        series: [
          {
            label: w.activity.begun,
            value: ({ data: [times] }, time) =>
              clock.format((time ?? times[times.length - 1] ?? endS) * 1_000),
          },
          ...Object.entries(data.series).map(
            ([label, points], at): uPlot.Series => ({
              label,
              width: 1.5,
              points: { show: points.length < 10, size: 4 },
              ...(at === 0 && { fill: () => style.floodColor }),
              stroke: () => [style.fill, style.stroke][at] ?? style.color,
              value: (_plot, value, _series, index) => {
                const shown = index === null ? points.at(-1)?.[1] : value;
                return typeof shown === 'number' ? data.format(shown) : '–';
              },
            }),
          ),
        ],
      },
      alignedData(data, stepS),
      element,
    );
    const observer = new ResizeObserver(() =>
      plot.setSize({ width: element.clientWidth, height: heightPx }),
    );
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [data, lengthS]);
  return (
    <div class="field">
      <h3>{data.title}</h3>
      <div ref={holder} class={data.showsErrors ? 'chart errors' : 'chart'} />
    </div>
  );
}
