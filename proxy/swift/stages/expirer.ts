/** Queues objects that are written with an expiry time, for `objects/expirer.ts`. */
import { preauthorize } from '../dispatch/authorizer.ts';
import { queueExpiry } from '../objects/expirer.ts';
import { readDeleteAt } from '../objects/object-fields.ts';
import {
  isObjectRequest,
  type ObjectRequest,
  type SwiftHandler,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';

export function createExpirer(services: SwiftServices): SwiftStage {
  const note = async (request: ObjectRequest, next: SwiftHandler) => {
    const { path, exchange } = request;
    const deleteAtS = readDeleteAt(exchange, services.clock);
    if (deleteAtS === undefined) return await next(request);
    // An unauthorized request must not create a queue entry.
    await preauthorize(request, services);
    await queueExpiry(services, path, deleteAtS, { frees: exchange.method === 'POST' });
    const reply = await next(request);
    // The upload outlasted its expiry, so the job may have dropped the note already.
    const nowS = Math.floor(services.clock.latestUs() / 1_000_000);
    if (nowS > deleteAtS) await queueExpiry(services, path, nowS, { frees: true });
    return reply;
  };
  return (request, next) => {
    const { method, headers } = request.exchange;
    if (method !== 'PUT' && method !== 'POST') return next(request);
    if (headers['x-delete-at'] === undefined && headers['x-delete-after'] === undefined)
      return next(request);
    return isObjectRequest(request) ? note(request, next) : next(request);
  };
}
