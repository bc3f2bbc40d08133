/** Bulk operations: archive extraction and bulk delete. */
import type { Reply } from '../../exchange.ts';
import { replyOrHeartbeat } from '../heartbeat.ts';
import { bulkDelete } from '../objects/bulk-delete.ts';
import { reportFormat } from '../objects/bulk-report.ts';
import { deleteLarge } from '../objects/delete-large.ts';
import {
  isObjectRequest,
  type SwiftHandler,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';

export function createBulk(services: SwiftServices): SwiftStage {
  return (request, next) => {
    const { query, exchange } = request;
    if (query.size === 0) return next(request);
    const { method } = exchange;
    if (method === 'PUT' && query.has('extract-archive')) return extract(request, next, services);
    if ((method === 'POST' || method === 'DELETE') && query.has('bulk-delete'))
      return reported(services, request, bulkDelete(request, next));
    if (method === 'DELETE' && query.get('multipart-manifest') === 'delete')
      if (isObjectRequest(request))
        return reported(services, request, deleteLarge(request, next, services));
    return next(request);
  };
}

/** Long deletions send heartbeats. */
function reported(services: SwiftServices, { exchange }: SwiftRequest, work: Promise<Reply>) {
  if (exchange.trace) exchange.trace.work = Promise.allSettled([work]);
  return replyOrHeartbeat(services, reportFormat(exchange), work);
}

/** The archive libraries are loaded on first use. */
async function extract(request: SwiftRequest, next: SwiftHandler, services: SwiftServices) {
  const { extractArchive } = await import('../objects/bulk-extract.ts');
  return await extractArchive(request, next, services);
}
