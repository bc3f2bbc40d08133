/** HTTP to a node's BMC, with basic authentication. No error contains the password. */

import type { Dispatcher } from 'undici';
import { dispatcherFor, isFailure, messageOf, openClient, retry } from '#common';
import { passGate } from '#common/outgoing-gate';
import { type BareMetalCore, labelOf } from './core.ts';
import { bareMetalFailure } from './failures.ts';
import { fieldsOf, isTrue, passwordMask } from './node-fields.ts';
import type { NodeRow } from './tables.ts';

export interface RedfishRequest {
  readonly method: 'GET' | 'POST' | 'PATCH';
  readonly path: string;
  readonly body?: object;
  readonly etag?: string | undefined;
}

export interface RedfishResponse {
  readonly status: number;
  readonly text: string;
  readonly etag: string | undefined;
  readonly location: string | undefined;
  /** What the text may quote, and a message must not. */
  readonly secrets: readonly string[];
}

const requestMs = 30_000;
const responseBytesMax = 1024 * 1024;
const redirectsMax = 5;
const redirectStatuses = [301, 302, 307, 308];
const whileNotReady = { firstMs: 3_000, maxMs: 3_000, attemptsMax: 10 } as const;
/** The message IDs with which iLO and iDRAC refuse a change while the machine is starting. */
const notReady = /"(?:MessageId|code)":\s*"[\w.]*\.(?:InvalidOperationForSystemState|SYS518)"/;

class NotReady extends Error {}

let unverified: Dispatcher | undefined;

export class RedfishConnection {
  private readonly core: BareMetalCore;
  private readonly node: NodeRow;
  private readonly signal: AbortSignal | undefined;

  constructor(core: BareMetalCore, node: NodeRow, signal: AbortSignal | undefined) {
    this.core = core;
    this.node = node;
    this.signal = signal;
  }

  /** Fails unless the BMC accepts it. If it answers 400, `fallback` is sent as the body. */
  async request(request: RedfishRequest, fallback?: object): Promise<RedfishResponse> {
    const { core, node, signal } = this;
    if (request.method !== 'GET') passGate(core.parts.outgoing, `control node ${labelOf(node)}`);
    const origin = this.origin();
    const isRetryable = (error: unknown) => error instanceof NotReady;
    const send = (one: RedfishRequest) =>
      retry({ ...whileNotReady, clock: core.clock, signal, isRetryable }, () =>
        this.sendConditional(one),
      );
    try {
      const response = await send(request);
      if (response.status < 300) return response;
      if (response.status === 400 && fallback !== undefined) {
        const second = await send({ ...request, body: fallback });
        if (second.status < 300) return second;
      }
      throw this.errorOf(request, response);
    } catch (error) {
      if (isFailure(error)) throw error;
      throw bareMetalFailure(
        'bmc-unreachable',
        `The BMC of node ${labelOf(node)} at ${origin} is unavailable: ${messageOf(error)}. Check the BMC and the node's driver_info.`,
      );
    }
  }

  refusal(cause: string): Error {
    return bareMetalFailure(
      'bmc-refused',
      `The BMC of node ${labelOf(this.node)} ${cause}. Check the node's driver_info.`,
    );
  }

  private errorOf(request: RedfishRequest, response: RedfishResponse): Error {
    const { status } = response;
    if (status === 401 || status === 403) return this.refusal('rejected the user name or password');
    const answer = describe(request, response);
    return status >= 500 || status === 409 ? new Error(`it ${answer}`) : this.refusal(answer);
  }

  /** Some BMCs refuse the weak ETag that they have sent, and some refuse any. */
  private async sendConditional(request: RedfishRequest): Promise<RedfishResponse> {
    let response = await this.follow(request);
    if (response.status === 412 && request.etag?.startsWith('W/'))
      response = await this.follow({ ...request, etag: request.etag.slice('W/'.length) });
    if (response.status === 412 && request.etag !== undefined)
      response = await this.follow({ ...request, etag: undefined });
    if (response.status >= 400 && notReady.test(response.text))
      throw new NotReady(`it ${describe(request, response)}`);
    return response;
  }

  /** Invariant: the password goes only to the configured origin, whatever the BMC redirects to. */
  private async follow(request: RedfishRequest): Promise<RedfishResponse> {
    const origin = this.origin();
    let { path } = request;
    for (let redirects = 0; redirects <= redirectsMax; redirects++) {
      const response = await this.send({ ...request, path });
      if (!redirectStatuses.includes(response.status) || response.location === undefined)
        return response;
      const target = URL.parse(response.location, origin + path);
      if (target?.origin !== origin)
        throw this.refusal(`redirects to ${target?.origin.slice(0, 255)}, not to redfish_address`);
      path = target.pathname + target.search;
    }
    throw this.refusal(`redirects ${request.path.slice(0, 255)} more than ${redirectsMax} times`);
  }

  private origin(): string {
    const { redfish_address: address = '' } = fieldsOf(this.node).driver_info;
    const origin = URL.parse(address.includes('://') ? address : `https://${address}`)?.origin;
    if (origin === undefined) throw this.refusal('has no valid redfish_address');
    return origin;
  }

  private async send({ method, path, body, etag }: RedfishRequest): Promise<RedfishResponse> {
    const { node, core } = this;
    const origin = this.origin();
    const { redfish_username: user, redfish_verify_ca = true } = fieldsOf(node).driver_info;
    const password =
      node.password === null ? '' : await core.parts.passwords.decrypt(node.uuid, node.password);
    const credentials = Buffer.from(`${user}:${password}`).toString('base64');
    const dispatcher = await (isTrue(redfish_verify_ca)
      ? dispatcherFor(origin, { isDirect: true })
      : unverifiedDispatcher(origin));
    const response = await dispatcher.request({
      origin,
      path,
      method,
      body: body === undefined ? null : JSON.stringify(body),
      headers: {
        accept: 'application/json',
        'odata-version': '4.0',
        ...(body && { 'content-type': 'application/json' }),
        ...(user && { authorization: `Basic ${credentials}` }),
        ...(etag !== undefined && { 'if-match': etag }),
      },
      signal: AbortSignal.any([
        AbortSignal.timeout(requestMs),
        ...(this.signal ? [this.signal] : []),
      ]),
    });
    let text = '';
    for await (const chunk of response.body) {
      text += String(chunk);
      if (text.length > responseBytesMax) throw this.refusal('sent an oversized response');
    }
    const { statusCode: status, headers } = response;
    return {
      status,
      text,
      etag: single(headers.etag),
      location: single(headers.location),
      secrets: [credentials, password].filter(Boolean),
    };
  }
}

const single = (header: string | string[] | undefined): string | undefined =>
  typeof header === 'string' ? header : undefined;

function describe({ method, path }: RedfishRequest, response: RedfishResponse): string {
  const text = response.secrets.reduce(
    (all, one) => all.replaceAll(one, passwordMask),
    response.text,
  );
  const message = /"message":\s*"([^"]{1,200})/i.exec(text)?.[1] ?? 'no message';
  return `answered ${response.status} to ${method} ${path.slice(0, 255)} (${message})`;
}

async function unverifiedDispatcher(origin: string): Promise<Dispatcher> {
  unverified ??= await openClient(origin, {
    isDirect: true,
    connect: { rejectUnauthorized: false },
  });
  return unverified;
}
