/** The counters of one process that the history records, read from its Prometheus metrics. */
import { durationBuckets, type Metrics } from '#common';

/** In the order of docs/formats/metrics-history.md. The latency histogram follows them. */
export const counterNames = [
  'requests',
  'client_errors',
  'server_errors',
  'received_bytes',
  'sent_bytes',
  'volume_reads',
  'volume_writes',
  'volume_read_bytes',
  'volume_written_bytes',
] as const;

export async function readCounters(metrics: Metrics): Promise<number[]> {
  const sumsBy = async (metric: string, label: string) => {
    const { values = [] } = (await metrics.getSingleMetric(metric)?.get()) ?? {};
    return (pattern: string | RegExp): number =>
      values.reduce((sum, { labels, value }) => {
        const text = String(labels[label]);
        return (typeof pattern === 'string' ? text === pattern : pattern.test(text))
          ? sum + value
          : sum;
      }, 0);
  };
  const [requests, bytes, volumeRequests, volumeBytes, durations] = await Promise.all([
    sumsBy('pileus_proxy_requests_total', 'status'),
    sumsBy('pileus_proxy_bytes_total', 'direction'),
    sumsBy('pileus_volume_requests_total', 'direction'),
    sumsBy('pileus_volume_bytes_total', 'direction'),
    sumsBy('pileus_proxy_request_seconds', 'le'),
  ]);
  return [
    ...[/^/, /^4/, /^5/].map(requests),
    ...['received', 'sent'].map(bytes),
    ...['read', 'write'].map(volumeRequests),
    ...['read', 'write'].map(volumeBytes),
    ...[...durationBuckets.map(String), '+Inf'].map(durations),
  ];
}
