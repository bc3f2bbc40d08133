/** The IOPS, throughput and latency of a volume. */
import { useMemo } from 'preact/hooks';
import {
  type Io,
  type IoSeries,
  type IoSpan,
  ioSpans,
  type Statistics,
} from '../../api/volumes/statistics.ts';
import { Chart, type ChartData, pointsOf } from '../../components/chart.tsx';
import { Card, Empty, Tabs } from '../../components/layout.tsx';
import { latency, rate, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { withQuery } from '../../routes.ts';

interface GraphsProps {
  readonly found: Statistics | undefined;
  readonly span: IoSpan;
}

export function Graphs({ found, span }: GraphsProps) {
  const io = found?.statistics[0]?.io;
  const charts = useMemo(() => io && chartsOf(io), [io]);
  const { hour, day } = p.server.spans;
  return (
    <Card
      title={p.server.load}
      actions={
        <Tabs
          labels={{ minutes: p.cluster.fiveMinutes, hour, day }}
          current={span}
          hrefOf={(name) => withQuery({ span: name })}
        />
      }
    >
      {found && !charts && <Empty icon="usage" text={p.volumes.noIo} />}
      {found && charts && (
        <div class="charts">
          {charts.map((data) => (
            <Chart
              key={data.title}
              data={data}
              endS={found.until}
              lengthS={ioSpans[span]}
              stepS={found.step_seconds}
              heightPx={150}
            />
          ))}
        </div>
      )}
    </Card>
  );
}

function chartsOf(io: Io): readonly ChartData[] {
  const points = (name: IoSeries) => pointsOf(io.times, io[name]);
  const { read, write } = p.cluster;
  const { throughput, latency: title, flush } = p.volumes.charts;
  return [
    {
      title: 'IOPS',
      format: rate,
      series: { [read]: points('reads_per_second'), [write]: points('writes_per_second') },
    },
    {
      title: throughput,
      format: size,
      series: {
        [read]: points('read_bytes_per_second'),
        [write]: points('written_bytes_per_second'),
      },
    },
    {
      title,
      format: (ms) => latency(ms / 1_000),
      series: {
        [read]: points('read_latency_ms'),
        [write]: points('write_latency_ms'),
        [flush]: points('flush_latency_ms'),
      },
    },
  ];
}
