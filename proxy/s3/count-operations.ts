/** Counts S3's requests by operation and status. */
import { type CounterSeries, Counts, type Metrics } from '#common';

export function countOperations(metrics: Metrics): (operation: string, status: number) => void {
  const counter = new Counts({
    name: 'pileus_s3_requests_total',
    help: 'S3 requests by operation and status.',
    type: 'counter',
    registry: metrics,
  });
  // Cached by operation and status, because looking up a label set costs more than counting.
  const counted = new Map<string, Map<number, CounterSeries>>();
  return (operation, status) => {
    let line = counted.get(operation)?.get(status);
    if (line === undefined) {
      line = counter.line({ operation, status: String(status) });
      counted.set(operation, new Map(counted.get(operation)).set(status, line));
    }
    line.value++;
  };
}
