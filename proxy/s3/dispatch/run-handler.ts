/** Runs the handler of an authorized request within the memory that its route declares. */
import { listingBytes, needMemory, pageEntriesMax } from '#common';
import { buildReply } from '../../build-reply.ts';
import type { S3Services } from '../context.ts';
import { keepingAlive } from '../reply/keep-alive.ts';
import type { S3Reply, S3Request } from '../request/request.ts';
import type { Declaration } from './declaration.ts';

interface Running {
  readonly declaration: Declaration;
  readonly request: S3Request;
  readonly services: S3Services;
}

/** Other methods cannot be repeated. They reserve memory where they read or store their body. */
export function runHandler(running: Running, handle: () => Promise<S3Reply>): Promise<S3Reply> {
  const { declaration, request } = running;
  if (request.head.method !== 'GET' || declaration.returnsObject === true) return handle();
  if (declaration.pageSize === undefined) return buildReply(0, handle);
  // The handler refuses an invalid size.
  const size = Number(request.query.get(declaration.pageSize) || pageEntriesMax);
  const workBytes = listingBytes(Math.max(0, size || 0));
  const readsEachObject = 'metadata' in declaration.parameters && hasMetadata(request);
  return readsEachObject
    ? runSlowly(running, 2 * workBytes, handle)
    : buildReply(workBytes, handle);
}

const hasMetadata = ({ query }: S3Request) => query.get('metadata') === 'true';

/** Rate limits apply to each object, and other listings must not wait for those delays. */
async function runSlowly(
  { request, services }: Running,
  bytes: number,
  handle: () => Promise<S3Reply>,
): Promise<S3Reply> {
  await needMemory(bytes);
  return await keepingAlive(request, services, 'no error document', handle());
}
