/** Counts and times requests by dialect, method and status class. */
import {
  type CounterSeries,
  Counts,
  Durations,
  durationBuckets,
  type HistogramSeries,
  type Metrics,
} from '#common';
import type { Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline-options.ts';

const methods = new Set(['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'COPY', 'OPTIONS']);

interface Instruments {
  readonly requests: Counts;
  readonly seconds: Durations;
  readonly inFlight: Counts;
}

// Both dialects may share one registry, which takes each name once.
const declared = new WeakMap<Metrics, Instruments>();

function instrumentsOn(registry: Metrics): Instruments {
  const present = declared.get(registry);
  if (present !== undefined) return present;
  const instruments = {
    requests: new Counts({
      name: 'pileus_proxy_requests_total',
      help: 'S3 and Swift requests by method and status',
      type: 'counter',
      registry,
    }),
    seconds: new Durations({
      name: 'pileus_proxy_request_seconds',
      help: 'Time from an S3 or Swift request to the start of its response',
      bounds: durationBuckets,
      registry,
    }),
    inFlight: new Counts({
      name: 'pileus_proxy_requests_in_flight',
      help: 'S3 and Swift requests in progress',
      type: 'gauge',
      registry,
    }),
  };
  declared.set(registry, instruments);
  return instruments;
}

/** The time series of one method, by status. */
interface Lines {
  readonly counts: Map<number, CounterSeries>;
  readonly times: HistogramSeries;
}

export function createRequestMetrics(options: PipelineOptions): Stage {
  const { dialect, clock } = options;
  const instruments = instrumentsOn(options.metrics);
  const inFlight = instruments.inFlight.line({ dialect });
  const ofMethod = new Map<string, Lines>();
  const linesOf = (method: string): Lines => {
    return ofMethod.getOrInsertComputed(method, () => ({
      counts: new Map(),
      times: instruments.seconds.line({ dialect, method }),
    }));
  };
  const countOf = ({ counts }: Lines, method: string, status: number): CounterSeries => {
    return counts.getOrInsertComputed(status, () =>
      instruments.requests.line({ dialect, method, status: String(status) }),
    );
  };
  return async (exchange, next) => {
    const method = methods.has(exchange.method) ? exchange.method : 'other';
    inFlight.value += 1;
    try {
      const reply = await next(exchange);
      const lines = linesOf(method);
      countOf(lines, method, reply.status).value += 1;
      lines.times.observe((clock.monotonicMs() - exchange.startedMs) / 1000);
      return reply;
    } finally {
      inFlight.value -= 1;
    }
  };
}
