/** The production transport: HTTP/2 over mutual TLS 1.3, with one stream for each request. */
import { once } from 'node:events';
import * as http2 from 'node:http2';
import type { Socket } from 'node:net';
import * as tls from 'node:tls';
import type { Clock, Logger, Net } from '#common';
import type { CertificateAndKey } from '#wire';
import { messageBytesMax, messageTooLarge } from './messages.ts';
import type { ClientSession, IncomingRequest, OutgoingRequest, Transport } from './transport.ts';

interface TlsTransportParts {
  readonly clock: Clock;
  readonly net: Net;
  readonly log: Logger;
}

const mebibyte = 1024 * 1024;
/** At a round trip of 100 ms, the windows allow 80 MiB/s a stream and 640 MiB/s a connection. */
const sessionWindowBytes = 64 * mebibyte;
const sessionOptions = {
  maxSessionMemory: 512,
  settings: { initialWindowSize: 8 * mebibyte, maxConcurrentStreams: 1_000, enablePush: false },
} as const;
const connectionsMax = 1024;
/** For the TLS handshake, and again for the first authenticated request. */
const anonymousMsMax = 10_000;
const keepAliveMs = 15_000;

export function tlsTransport(parts: TlsTransportParts): Transport {
  return {
    connect: async (address, own, timeoutMs) => {
      const colon = address.lastIndexOf(':');
      const host = address.slice(0, colon).replace(/^\[|\]$/g, '');
      let socket = parts.net.connect({ host, port: Number(address.slice(colon + 1)) });
      const timer = parts.clock.after(timeoutMs, () =>
        socket.destroy(new Error(`no answer from ${address}`)),
      );
      try {
        await once(socket, 'connect');
        socket.setKeepAlive(true, keepAliveMs);
        const secure = tls.connect({ ...tlsOptions(own), socket });
        socket = secure;
        await once(secure, 'secureConnect');
        return new Http2ClientSession(secure);
      } catch (error) {
        socket.destroy();
        throw error;
      } finally {
        timer.cancel();
      }
    },
    listen: async (address, own, serve) => {
      const server = tls.createServer({
        ...tlsOptions(own),
        requestCert: true,
        handshakeTimeout: anonymousMsMax,
      });
      server.maxConnections = connectionsMax;
      const sockets = new Set<Socket>();
      server.on('connection', (socket: Socket) => {
        sockets.add(socket.setKeepAlive(true, keepAliveMs));
        socket.once('close', () => sockets.delete(socket));
      });
      server.on('tlsClientError', (_error, socket) => socket.destroy());
      server.on('secureConnection', (socket) => serveConnection(socket, serve, parts));
      await parts.net.listen(server, address);
      return {
        close: () => {
          server.close();
          for (const socket of sockets) socket.destroy();
        },
      };
    },
  };
}

const tlsOptions = ({ certificate, key }: CertificateAndKey) => ({
  cert: certificate,
  key,
  minVersion: 'TLSv1.3' as const,
  ALPNProtocols: ['h2'],
  // Regions share no CA. The link checks the fingerprint before it sends or reads a body.
  rejectUnauthorized: false,
});

const fingerprintOf = (socket: tls.TLSSocket): string | undefined =>
  socket.getPeerX509Certificate()?.fingerprint256;

class Http2ClientSession implements ClientSession {
  readonly fingerprint: string | undefined;
  private readonly session: http2.ClientHttp2Session;
  private readonly socket: tls.TLSSocket;

  constructor(socket: tls.TLSSocket) {
    this.socket = socket;
    this.fingerprint = fingerprintOf(socket);
    this.session = http2.connect('https://region', {
      ...sessionOptions,
      createConnection: () => socket,
    });
    this.session.setLocalWindowSize(sessionWindowBytes);
    // Each request in flight reports the error.
    this.session.on('error', () => this.close());
  }

  get isOpen(): boolean {
    return !this.session.destroyed && !this.session.closed;
  }

  async send({ path, headers, body, bandwidth, idleMsMax }: OutgoingRequest): Promise<Buffer> {
    const stream = this.session.request(
      { ...headers, ':method': 'POST', ':path': path },
      { endStream: false },
    );
    stream.on('error', () => stream.destroy());
    stream.setTimeout(idleMsMax, () =>
      stream.destroy(new Error(`no answer for ${idleMsMax / 1000} s`)),
    );
    // A refusal may arrive before the request is complete. Other write errors fail the read too.
    const end = () => void stream.end();
    bandwidth.write(body, (piece) => writePiece(stream, piece)).then(end, end);
    try {
      return await readBody(stream);
    } finally {
      if (!stream.closed) stream.destroy();
    }
  }

  close(): void {
    this.session.destroy(new Error('the connection was closed'));
    this.socket.destroy();
  }
}

function serveConnection(
  socket: tls.TLSSocket,
  serve: (request: IncomingRequest) => Promise<void>,
  { clock, log }: TlsTransportParts,
): void {
  const fingerprint = fingerprintOf(socket);
  if (fingerprint === undefined) {
    socket.destroy();
    return;
  }
  // Node.js clears this flag only if it verified the chain, or its own HTTP/2 server accepted.
  Reflect.set(socket, 'secureConnecting', false);
  const session = http2.performServerHandshake(socket, sessionOptions);
  session.setLocalWindowSize(sessionWindowBytes);
  session.on('error', () => socket.destroy());
  const anonymous = clock.after(anonymousMsMax, () => socket.destroy());
  session.on('stream', (stream, headers) => {
    stream.on('error', () => stream.destroy());
    serve({
      fingerprint,
      path: headers[':path'] ?? '',
      headers,
      get isAborted() {
        return stream.destroyed;
      },
      readBody: () => {
        anonymous.cancel();
        return readBody(stream);
      },
      respond: async (body, bandwidth) => {
        stream.resume();
        stream.respond({ ':status': 200 });
        await bandwidth.write(body, (piece) => writePiece(stream, piece));
        stream.end();
      },
    }).catch((error: Error) => {
      log.debug({ err: error }, 'cannot answer another region');
      stream.destroy(error);
    });
  });
}

async function readBody(stream: http2.Http2Stream): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > messageBytesMax) throw messageTooLarge();
    chunks.push(chunk);
  }
  if (bytes === 0) throw new Error('the connection was closed');
  return Buffer.concat(chunks);
}

/** A destroyed HTTP/2 stream may never run the callback of a write. */
function writePiece(stream: http2.Http2Stream, piece: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    const closed = () => reject(new Error('the stream was closed'));
    stream.once('close', closed);
    stream.write(piece, (error) => {
      stream.off('close', closed);
      if (error) reject(error);
      else resolve();
    });
  });
}
