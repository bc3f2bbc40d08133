/** Metrics of servers and buckets. */

import { call, Problem } from '../http.ts';
import { sessionIdOf } from '../session.ts';

/** A time in milliseconds since 1970, and its value. */
export type Point = readonly [atMs: number, value: number];

export interface Load {
  /** In percent of all vCPUs. */
  readonly processor: readonly Point[];
  /** In bytes. */
  readonly memory: readonly Point[];
  /** These four series are in bytes per second. */
  readonly arriving: readonly Point[];
  readonly leaving: readonly Point[];
  readonly read: readonly Point[];
  readonly written: readonly Point[];
}

/** The period and the step, both in seconds. */
export const spans = {
  hour: [3_600, 60],
  day: [86_400, 300],
  week: [604_800, 3_600],
} as const;

export type SpanName = keyof typeof spans;

type Rows = readonly (readonly [time: string, seconds: number, value: number])[];
/** By resource, metric and method. */
type Measured = Readonly<Record<string, Readonly<Record<string, Readonly<Record<string, Rows>>>>>>;

interface MetricQuery {
  readonly type: string;
  readonly by: string;
  readonly metrics: readonly string[];
  readonly method: 'mean' | 'rate:mean' | 'sum';
}

const noMetrics = 'Metrics not found';

async function measured(id: string, span: SpanName, input: MetricQuery): Promise<Measured> {
  const [seconds, step] = spans[span];
  const start = Math.floor(Date.now() / 1_000) - seconds;
  const query = new URLSearchParams({ start: String(start), granularity: String(step) });
  const references = input.metrics.map((name) => `(${name} ${input.method})`).join(' ');
  const body = {
    operations: `(metric ${references})`,
    resource_type: input.type,
    search: { '=': { [input.by]: id } },
  };
  const options = { method: 'POST', body, mayBeRefused: true } as const;
  try {
    return (await call<{ measures: Measured }>(`/api/metric/v1/aggregates?${query}`, options))
      .measures;
  } catch (error) {
    // The resource has no samples yet.
    if (error instanceof Problem && (error.status === 404 || error.code === noMetrics)) return {};
    throw error;
  }
}

/** Sums over resources, since a server may have several disks and ports. */
function sumOf(
  measures: Measured,
  metric: string,
  scale: (step: number) => number,
): readonly Point[] {
  const sums = new Map<number, number>();
  for (const metrics of Object.values(measures))
    for (const rows of Object.values(metrics[metric] ?? {}))
      for (const [time, step, value] of rows) {
        const atMs = Date.parse(time);
        // A counter reset must not yield a negative rate.
        sums.set(atMs, (sums.get(atMs) ?? 0) + Math.max(0, value) * scale(step));
      }
  return [...sums].toSorted(([a], [b]) => a - b);
}

const bytesPerMb = 1024 ** 2;
const perSecond = (step: number) => 1 / step;

export async function loadOf(id: string, span: SpanName): Promise<Load> {
  const [server, ports, disks] = await Promise.all([
    measured(id, span, {
      type: 'instance',
      by: 'id',
      method: 'mean',
      metrics: ['cpu_util', 'memory.resident'],
    }),
    measured(id, span, {
      type: 'instance_network_interface',
      by: 'instance_id',
      method: 'rate:mean',
      metrics: ['network.incoming.bytes', 'network.outgoing.bytes'],
    }),
    measured(id, span, {
      type: 'instance_disk',
      by: 'instance_id',
      method: 'rate:mean',
      metrics: ['disk.device.read.bytes', 'disk.device.write.bytes'],
    }),
  ]);
  return {
    processor: sumOf(server, 'cpu_util', () => 1),
    memory: sumOf(server, 'memory.resident', () => bytesPerMb),
    arriving: sumOf(ports, 'network.incoming.bytes', perSecond),
    leaving: sumOf(ports, 'network.outgoing.bytes', perSecond),
    read: sumOf(disks, 'disk.device.read.bytes', perSecond),
    written: sumOf(disks, 'disk.device.write.bytes', perSecond),
  };
}

type BucketMetric = 'bytes' | 'objects' | 'requests' | 'incoming' | 'outgoing';

/** Requests and traffic are totals per sample. */
export async function bucketMetricsOf(
  bucket: string,
  span: SpanName,
): Promise<Record<BucketMetric, readonly Point[]>> {
  const series = async (name: string, method: 'mean' | 'sum') => {
    const metric = `storage.containers.${name}`;
    return sumOf(
      await measured(`${sessionIdOf('project')}_${bucket}`, span, {
        type: 'swift_account',
        by: 'original_resource_id',
        method,
        metrics: [metric],
      }),
      metric,
      () => 1,
    );
  };
  const [bytes, objects, requests, incoming, outgoing] = await Promise.all([
    series('objects.size', 'mean'),
    series('objects', 'mean'),
    series('api.request', 'sum'),
    series('objects.incoming.bytes', 'sum'),
    series('objects.outgoing.bytes', 'sum'),
  ]);
  // A sample without traffic records only the size.
  const withZeros = (points: readonly Point[]): readonly Point[] => {
    const values = new Map(points);
    return bytes.map(([atMs]) => [atMs, values.get(atMs) ?? 0]);
  };
  return {
    bytes,
    objects,
    requests: withZeros(requests),
    incoming: withZeros(incoming),
    outgoing: withZeros(outgoing),
  };
}
