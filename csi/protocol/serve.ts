/** Serves gRPC calls on a Unix socket, and translates their failures. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { type handleUnaryCall, Server, ServerCredentials, status } from '@grpc/grpc-js';
import type { Logger } from '#common';
import { type FailureKind, isFailure, messageOf } from '#common/failure';
import { loadServices, type ServiceName } from './services.ts';

/** By the name of the call. Each declares its request as the `.proto` file does. */
export type Calls = Readonly<Record<string, (request: never) => unknown>>;

const statusOfKind: Readonly<Record<FailureKind, status>> = {
  invalid: status.INVALID_ARGUMENT,
  denied: status.PERMISSION_DENIED,
  missing: status.NOT_FOUND,
  conflict: status.FAILED_PRECONDITION,
  busy: status.ABORTED,
  unreachable: status.UNAVAILABLE,
  closed: status.UNAVAILABLE,
  corrupt: status.INTERNAL,
  bug: status.INTERNAL,
};

const statusOfCode: Readonly<Record<string, status>> = {
  'already-exists': status.ALREADY_EXISTS,
  'out-of-range': status.OUT_OF_RANGE,
  'http-413': status.RESOURCE_EXHAUSTED,
  // Nothing is known about the volume, and NOT_FOUND would say that it is gone.
  'login-failed': status.UNAVAILABLE,
  'tool-failed': status.INTERNAL,
};

/**
 * Returns the function that stops the server. Calls in progress are abandoned, and will be
 * repeated.
 */
export async function serve(
  socket: string,
  services: Partial<Record<ServiceName, Calls>>,
  log: Logger,
): Promise<() => void> {
  const server = new Server();
  for (const [name, definition] of Object.entries(loadServices())) {
    const calls = Object.entries(services[name as ServiceName] ?? {});
    const handlers = calls.map(([call, work]) => [call, handlerOf(work, log.child({ call }))]);
    if (calls.length > 0) server.addService(definition, Object.fromEntries(handlers));
  }
  fs.mkdirSync(dirname(socket), { recursive: true, mode: 0o700 });
  if (fs.lstatSync(socket, { throwIfNoEntry: false })?.isSocket()) fs.rmSync(socket);
  await promisify(server.bindAsync.bind(server))(
    `unix://${socket}`,
    ServerCredentials.createInsecure(),
  );
  fs.chmodSync(socket, 0o600);
  return () => server.forceShutdown();
}

const handlerOf =
  (work: Calls[string], log: Logger): handleUnaryCall<never, unknown> =>
  async ({ request }, reply) => {
    try {
      reply(null, (await work(request)) ?? {});
    } catch (error) {
      const code = isFailure(error)
        ? (statusOfCode[error.code] ?? statusOfKind[error.kind])
        : status.INTERNAL;
      const facts = { volume: Object(request).volumeId, status: status[code] };
      log.warn(isFailure(error) ? facts : { ...facts, err: error }, messageOf(error));
      reply({ code, details: messageOf(error) });
    }
  };
