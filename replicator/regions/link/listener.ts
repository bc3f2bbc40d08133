/** Serves calls from other regions. A caller is authenticated before its request body is read. */
import { deserialize } from 'node:v8';
import { type Address, type Clock, isFailure, type Logger } from '#common';
import { describeError } from '#common/threads/described-error';
import type { CertificateAndKey } from '#wire';
import { Bandwidth } from './bandwidth.ts';
import { encodeMessage, invitationHeader, pathPrefix, urgentHeader } from './messages.ts';
import { invoke } from './remote-calls.ts';
import type { IncomingRequest, RegionListener, Transport } from './transport.ts';

/** The services and bandwidth that an authenticated caller may use. */
export interface CallerAccess {
  readonly bandwidth?: Bandwidth | undefined;
  findService(name: string): object | undefined;
}

export interface ListenerParts {
  readonly transport: Transport;
  readonly address: Address;
  readonly own: CertificateAndKey;
  readonly clock: Clock;
  readonly log: Logger;
  /** Throws if the caller is refused. */
  authenticate(fingerprint: string, invitation: string | undefined): Promise<CallerAccess>;
}

export function listenForRegions(parts: ListenerParts): Promise<RegionListener> {
  return parts.transport.listen(parts.address, parts.own, (request) => serve(request, parts));
}

async function serve(request: IncomingRequest, parts: ListenerParts): Promise<void> {
  const { path, headers, fingerprint } = request;
  const route = path.startsWith(`${pathPrefix}/`) ? path.split('/').slice(3) : [];
  const [service = '', method = ''] = route;
  let limit: Bandwidth | undefined;
  let response: Buffer;
  try {
    const access = await parts.authenticate(fingerprint, headers[invitationHeader]?.toString());
    if (headers[urgentHeader] === undefined) limit = access.bandwidth;
    const args = deserialize(await request.readBody()) as unknown[];
    const result = await invoke(access.findService(service), { service, method, args });
    response = encodeMessage({ result });
  } catch (error) {
    if (!(error instanceof Error) || request.isAborted) throw error;
    if (!isFailure(error))
      parts.log.error({ err: error, path }, 'a call from another region failed');
    response = encodeMessage({ error: { ...describeError(error), stack: error.message } });
  }
  await request.respond(response, limit ?? new Bandwidth(parts.clock));
}
