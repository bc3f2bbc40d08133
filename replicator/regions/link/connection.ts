/** An outgoing connection to a member of another region, with its certificate pinned. */
import { deserialize } from 'node:v8';
import { Failure, messageOf } from '#common';
import { reviveError } from '#common/threads/described-error';
import type { CertificateAndKey } from '#wire';
import type { Bandwidth } from './bandwidth.ts';
import { type CallResponse, encodeMessage, pathPrefix } from './messages.ts';
import type { ClientSession, Transport } from './transport.ts';

export interface DialOptions {
  readonly transport: Transport;
  readonly region: string;
  /** `host:port` */
  readonly address: string;
  /** Null accepts any server: only for a message that is no secret, and needs no answer. */
  readonly fingerprint: string | null;
  readonly own: CertificateAndKey;
  readonly bandwidth: Bandwidth;
  readonly headers?: Readonly<Record<string, string>>;
}

const connectMsMax = 5_000;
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
  private readonly session: ClientSession;

  private constructor(session: ClientSession, options: DialOptions) {
    this.options = options;
    this.session = session;
  }

  static async dial(options: DialOptions): Promise<Connection> {
    const { transport, region, address, own } = options;
    const session = await transport.connect(address, own, connectMsMax).catch((error: unknown) => {
      throw regionUnreachable(region, messageOf(error));
    });
    if (options.fingerprint === null || session.fingerprint === options.fingerprint)
      return new Connection(session, options);
    session.close();
    throw regionUnreachable(region, `${address} has the certificate of another cloud`);
  }

  get isOpen(): boolean {
    return this.session.isOpen;
  }

  /** `name` is `service/method`. */
  async call(name: string, args: readonly unknown[], idleMsMax = idleMsDefault): Promise<unknown> {
    const { region, bandwidth, headers = {} } = this.options;
    const body = encodeMessage(args);
    if (!this.isOpen) throw regionUnreachable(region, 'the connection was closed');
    const request = { path: `${pathPrefix}/${name}`, headers, body, bandwidth, idleMsMax };
    let response: CallResponse;
    try {
      response = deserialize(await this.session.send(request)) as CallResponse;
    } catch (error) {
      throw regionUnreachable(region, messageOf(error));
    }
    if ('error' in response) throw reviveError(response.error);
    return response.result;
  }

  close(): void {
    this.session.close();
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
