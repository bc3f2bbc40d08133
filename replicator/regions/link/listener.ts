/** The region port. A caller is identified by its certificate or by an invitation, before its request body is read. */
import * as http2 from 'node:http2';
import type { Socket } from 'node:net';
import * as tls from 'node:tls';
import { type Address, isFailure, type Logger, systemClock, systemNet } from '#common';
import { describeError } from '#common/threads/described-error';
import type { CertificateAndKey } from '#wire';
import { Bandwidth } from './bandwidth.ts';
import {
  encodeMessage,
  fingerprintOf,
  invitationHeader,
  pathPrefix,
  readMessage,
  sessionOptions,
  sessionWindowBytes,
  urgentHeader,
} from './messages.ts';
import { invoke } from './remote-calls.ts';

/** What an authenticated caller may use. */
export interface Access {
  readonly bandwidth?: Bandwidth | undefined;
  findService(name: string): object | undefined;
}

export interface ListenerParts {
  readonly address: Address;
  readonly own: CertificateAndKey;
  readonly log: Logger;
  /** Throws the refusal. */
  authenticate(fingerprint: string, invitation: string | undefined): Promise<Access>;
}

const connectionsMax = 1024;
/** For the TLS handshake, and again for the first authenticated request. */
const anonymousMsMax = 10_000;
const keepAliveMs = 15_000;
const unlimited = new Bandwidth(systemClock);

export async function listenForRegions(parts: ListenerParts): Promise<{ close(): void }> {
  const server = tls.createServer({
    cert: parts.own.certificate,
    key: parts.own.key,
    minVersion: 'TLSv1.3',
    ALPNProtocols: ['h2'],
    requestCert: true,
    rejectUnauthorized: false,
    handshakeTimeout: anonymousMsMax,
  });
  server.maxConnections = connectionsMax;
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.setKeepAlive(true, keepAliveMs));
    socket.once('close', () => sockets.delete(socket));
  });
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  server.on('secureConnection', (socket) => {
    const fingerprint = fingerprintOf(socket);
    if (fingerprint === undefined) socket.destroy();
    else serveConnection(socket, fingerprint, parts);
  });
  await systemNet.listen(server, parts.address);
  return {
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function serveConnection(socket: tls.TLSSocket, fingerprint: string, parts: ListenerParts): void {
  // Node.js clears this flag only on sockets whose chain it has verified or that its own HTTP/2 server accepted.
  Reflect.set(socket, 'secureConnecting', false);
  const session = http2.performServerHandshake(socket, sessionOptions);
  session.setLocalWindowSize(sessionWindowBytes);
  session.on('error', () => socket.destroy());
  const anonymous = systemClock.after(anonymousMsMax, () => socket.destroy());
  session.on('stream', (stream, headers) => {
    stream.on('error', () => stream.destroy());
    const authenticate = async () => {
      const access = await parts.authenticate(fingerprint, headers[invitationHeader]?.toString());
      anonymous.cancel();
      return access;
    };
    serve({ stream, headers, authenticate }, parts.log).catch((error: Error) => {
      parts.log.debug({ err: error }, 'cannot answer another region');
      stream.destroy(error);
    });
  });
}

interface Request {
  readonly stream: http2.ServerHttp2Stream;
  readonly headers: http2.IncomingHttpHeaders;
  authenticate(): Promise<Access>;
}

async function serve({ stream, headers, authenticate }: Request, log: Logger): Promise<void> {
  const path = headers[':path'] ?? '';
  const route = path.startsWith(`${pathPrefix}/`) ? path.split('/').slice(3) : [];
  const [name = '', method = ''] = route;
  let bandwidth = unlimited;
  let answer: Buffer;
  try {
    const access = await authenticate();
    if (headers[urgentHeader] === undefined) bandwidth = access.bandwidth ?? unlimited;
    const args = (await readMessage(stream)) as unknown[];
    const result = await invoke(access.findService(name), { service: name, method, args });
    answer = encodeMessage({ result });
  } catch (error) {
    if (!(error instanceof Error) || stream.destroyed) throw error;
    if (!isFailure(error)) log.error({ err: error, path }, 'a call from another region failed');
    answer = encodeMessage({ error: { ...describeError(error), stack: error.message } });
    stream.resume();
  }
  stream.respond({ ':status': 200 });
  await bandwidth.write(stream, answer);
  stream.end();
}
