/** The graphs of the whole cluster. */
import { useMemo } from 'preact/hooks';
import { type History, type HistorySpan, historySpans } from '../../api/cluster/overview.ts';
import { Chart, type ChartData, pointsOf } from '../../components/chart.tsx';
import { Card, Empty, Tabs } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { latency, rate, size } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import type { Loading } from '../../live/collection.ts';
import { queryParam, withQuery } from '../../routes.ts';

export const chosenSpan = (): HistorySpan =>
  (['hour', 'day', 'week'] as const).find((span) => span === queryParam('span')) ?? 'minutes';

export function Traffic({
  history,
  source,
}: {
  readonly history: History | undefined;
  readonly source: Loading;
}) {
  const span = chosenSpan();
  const charts = useMemo(() => history && chartsOf(history), [history]);
  return (
    <Card
      title={p.cluster.traffic}
      actions={
        <Tabs
          labels={{ minutes: p.cluster.fiveMinutes, ...p.server.spans }}
          current={span}
          hrefOf={(name) => withQuery({ span: name })}
        />
      }
    >
      <LoadProblem of={source} />
      {history?.times.length === 0 ? (
        <Empty icon="usage" text={p.cluster.noSamples} />
      ) : (
        <div class="charts">
          {history &&
            charts?.map((data) => (
              <Chart
                key={data.title}
                data={data}
                endS={history.now}
                lengthS={lengthOf(history, span)}
                stepS={history.step_seconds}
                heightPx={132}
              />
            ))}
        </div>
      )}
    </Card>
  );
}

/** In a cloud's first minutes, its few samples fill the width. */
function lengthOf({ now, times: [first = now] }: History, span: HistorySpan): number {
  return span === 'minutes'
    ? Math.min(Math.max(now - first, 120), historySpans.minutes)
    : historySpans[span];
}

function chartsOf({ times, series }: History): readonly ChartData[] {
  const points = (name: string) => pointsOf(times, series[name] ?? []);
  const chart = (
    title: string,
    format: ChartData['format'],
    names: Readonly<Record<string, string>>,
  ): ChartData => ({
    title,
    format,
    series: Object.fromEntries(Object.entries(names).map(([name, label]) => [label, points(name)])),
  });
  const { charts, read, write } = p.cluster;
  return [
    chart(charts.throughput, size, { sent_bytes: read, received_bytes: write }),
    chart(charts.requests, rate, { requests: 'S3 + Swift' }),
    chart(charts.latency, latency, { latency_p50_seconds: 'p50', latency_p99_seconds: 'p99' }),
    {
      ...chart(charts.errors, rate, { client_errors: '4xx', server_errors: '5xx' }),
      showsErrors: true,
    },
    chart(charts.volumes, size, { volume_read_bytes: read, volume_written_bytes: write }),
    chart(charts.stored, size, { used_bytes: p.cloud.filled }),
  ];
}
