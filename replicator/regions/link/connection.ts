/** One outgoing HTTP/2 connection to a member of another region. Each call is a stream. */
import { once } from 'node:events';
import * as http2 from 'node:http2';
import * as tls from 'node:tls';
import { Failure, messageOf } from '#common';
import { reviveError } from '#common/threads/described-error';
import type { CertificateAndKey } from '#wire';
import type { Bandwidth } from './bandwidth.ts';
import {
  type Answer,
  encodeMessage,
  fingerprintOf,
  pathPrefix,
  readMessage,
  sessionOptions,
  sessionWindowBytes,
} from './messages.ts';

export interface DialOptions {
  readonly region: string;
  /** `host:port` */
  readonly address: string;
  readonly fingerprint: string;
  readonly own: CertificateAndKey;
  readonly bandwidth: Bandwidth;
  readonly headers?: Readonly<Record<string, string>>;
}

const connectMsMax = 5_000;
const keepAliveMs = 15_000;
/** A call fails after this long without a byte in either direction. */
const idleMsDefault = 120_000;

export const regionUnreachable = (region: string, why: string): Failure =>
  new Failure(
    'unreachable',
    'region-unreachable',
    `Region ${region} is unreachable (${why}). Check that it runs and that its region port is open`,
    { facts: { region, why }, worded: true },
  );

export class Connection {
  readonly options: DialOptions;
  private readonly session: http2.ClientHttp2Session;
  private readonly socket: tls.TLSSocket;

  private constructor(socket: tls.TLSSocket, options: DialOptions) {
    this.options = options;
    this.socket = socket;
    this.session = http2.connect('https://region', {
      ...sessionOptions,
      createConnection: () => socket,
    });
    this.session.setLocalWindowSize(sessionWindowBytes);
    // Each open call reports the error.
    this.session.on('error', () => this.close());
  }

  static async dial(options: DialOptions): Promise<Connection> {
    const { address, own } = options;
    const colon = address.lastIndexOf(':');
    const socket = tls.connect({
      host: address.slice(0, colon).replace(/^\[|\]$/g, ''),
      port: Number(address.slice(colon + 1)),
      cert: own.certificate,
      key: own.key,
      minVersion: 'TLSv1.3',
      ALPNProtocols: ['h2'],
      // Regions share no CA: the certificate is pinned below, before anything is sent.
      rejectUnauthorized: false,
    });
    const signal = AbortSignal.timeout(connectMsMax);
    try {
      await once(socket, 'secureConnect', { signal });
      if (fingerprintOf(socket) !== options.fingerprint)
        throw new Error(`${address} has the certificate of another cloud`);
      return new Connection(socket.setKeepAlive(true, keepAliveMs), options);
    } catch (error) {
      socket.destroy();
      const why = signal.aborted ? `no answer from ${address}` : messageOf(error);
      throw regionUnreachable(options.region, why);
    }
  }

  get isOpen(): boolean {
    return !this.session.destroyed && !this.session.closed;
  }

  /** `name` is `service/method`. */
  async call(name: string, args: readonly unknown[], idleMsMax = idleMsDefault): Promise<unknown> {
    const request = encodeMessage(args);
    const stream = this.request(name);
    stream.setTimeout(idleMsMax, () =>
      stream.destroy(new Error(`no answer for ${idleMsMax / 1000} s`)),
    );
    // A refusal may come before the request is complete. Any other failure to send fails the read too.
    const end = () => void stream.end();
    this.options.bandwidth.write(stream, request).then(end, end);
    let answer: Answer;
    try {
      answer = (await readMessage(stream)) as Answer;
    } catch (error) {
      throw regionUnreachable(this.options.region, messageOf(error));
    } finally {
      if (!stream.closed) stream.destroy();
    }
    if ('error' in answer) throw reviveError(answer.error);
    return answer.result;
  }

  close(): void {
    this.session.destroy(new Error('the connection was closed'));
    this.socket.destroy();
  }

  private request(path: string): http2.ClientHttp2Stream {
    if (!this.isOpen) throw regionUnreachable(this.options.region, 'the connection was closed');
    const headers = {
      ...this.options.headers,
      ':method': 'POST',
      ':path': `${pathPrefix}/${path}`,
    };
    const stream = this.session.request(headers, { endStream: false });
    return stream.on('error', () => stream.destroy());
  }
}

/** Tries all addresses at once, and keeps the first connection that passes `check`. */
export async function dialAny(
  addresses: readonly string[],
  options: Omit<DialOptions, 'address'>,
  check: (connection: Connection) => Promise<void>,
): Promise<Connection> {
  let chosen: Connection | undefined;
  const attempts = addresses.map(async (address) => {
    const connection = await Connection.dial({ ...options, address });
    try {
      await check(connection);
      chosen ??= connection;
      return chosen;
    } finally {
      if (chosen !== connection) connection.close();
    }
  });
  return Promise.any(attempts).catch(({ errors }: AggregateError) => {
    const refusal = errors.find((error) => error.code !== 'region-unreachable');
    throw refusal ?? errors[0] ?? regionUnreachable(options.region, 'it has no address');
  });
}
