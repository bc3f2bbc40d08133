/**
 * Requests to this cloud's own S3 and admin APIs. A migration uses them, so that what it creates
 * is checked and audited like a client's request.
 */
import { Failure } from '#common';
import { uriEncode } from '#common/http/uri-encode';

export interface OwnRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: string;
  /** The admin API encrypts bodies that hold secrets. */
  readonly encrypts?: boolean;
  readonly decrypts?: boolean;
}

export interface OwnResponse {
  readonly status: number;
  readonly body: string;
  /** The error code, if the request failed. */
  readonly code: string;
  readonly message: string;
}

export class OwnApi {
  private readonly send: (request: OwnRequest) => Promise<OwnResponse>;

  constructor(send: OwnApi['send']) {
    this.send = send;
  }

  /**
   * Returns the reason of a refusal. `harmless` is the code that says that the change was made
   * before.
   */
  async change(request: OwnRequest, harmless?: string): Promise<string | undefined> {
    const { status, code, message } = await this.decide(request);
    return status < 300 || code === harmless ? undefined : message.replace(/\.?$/, '.');
  }

  /** Undefined if there is no such thing. */
  async find(path: string): Promise<string | undefined> {
    const { status, body } = await this.decide({ method: 'GET', path });
    return status < 300 ? body : undefined;
  }

  /**
   * A bucket's configuration, or '' if it has none. A refused request throws, since it does not
   * prove that there is none.
   */
  async readConfiguration(path: string): Promise<string> {
    const request = { method: 'GET', path } as const;
    const response = await this.send(request);
    if (response.status === 404) return '';
    if (response.status >= 300) throw stalled(request, response);
    return response.body;
  }

  /** A JSON document that must exist. */
  async read(request: Pick<OwnRequest, 'path' | 'decrypts'>): Promise<unknown> {
    const whole = { ...request, method: 'GET' } as const;
    const response = await this.send(whole);
    if (response.status >= 300) throw stalled(whole, response);
    return JSON.parse(response.body);
  }

  /** Throws for a response that says nothing about the request itself. */
  private async decide(request: OwnRequest): Promise<OwnResponse> {
    const response = await this.send(request);
    const { status, code } = response;
    const isPassing =
      (status >= 500 && status !== 501) ||
      /^(OperationAborted|InvalidAccessKeyId|SignatureDoesNotMatch|RequestTimeTooSkewed)$/.test(
        code,
      );
    if (!isPassing) return response;
    throw stalled(request, response);
  }
}

const stalled = ({ method, path }: OwnRequest, { code, message }: OwnResponse): Failure =>
  new Failure(
    'busy',
    'migration-stalled',
    `Pileus answered ${method} ${path} with ${code}: ${message}`,
  );

export const adminPath = (operation: string, query: Readonly<Record<string, string>> = {}) =>
  `/minio/admin/v3/${operation}?${Object.entries(query)
    .map(([name, value]) => `${name}=${uriEncode(value, false)}`)
    .join('&')}`;
