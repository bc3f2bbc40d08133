/**
 * Serves a bounded number of requests at once, and answers 503 to the rest. A request counts
 * against the total from its arrival, and against a tenant's share once the dialect knows who sent
 * it.
 */
import { Failure, Shares } from '#common';
import type { Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline.ts';

export function createAdmission(options: PipelineOptions): Stage {
  const { requestsInFlightMax } = options.settings;
  const shares = new Shares(requestsInFlightMax);
  let inFlight = 0;
  return async (exchange, next) => {
    if (inFlight >= requestsInFlightMax) return await options.refuse(503, 'busy');
    inFlight += 1;
    let charged: string | undefined;
    exchange.admit = (account) => {
      const tenant = account ?? `address ${exchange.peer?.remoteAddress ?? ''}`;
      if (charged !== undefined) shares.release(charged);
      charged = shares.tryTake(tenant) ? tenant : undefined;
      if (charged === undefined)
        throw new Failure(
          'busy',
          'too-many-waiting',
          'Too many requests of this project or address are in progress. Retry with lower concurrency',
        );
    };
    try {
      return await next(exchange);
    } finally {
      inFlight -= 1;
      if (charged !== undefined) shares.release(charged);
    }
  };
}
