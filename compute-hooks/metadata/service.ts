/**
 * The OpenStack and EC2 metadata APIs at 169.254.169.254, with optional IMDSv2 tokens. The network
 * service identifies the guest by its port; nothing in the request is trusted for that.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { messageOf } from '#common';
import type { ComputeCore } from '../core.ts';
import { filesOf } from '../guests/injected-files.ts';
import { findServer } from '../rows.ts';
import { updateServers } from '../server-rows.ts';
import type { ServerRow } from '../tables.ts';
import {
  ec2MetaData,
  type GuestDetails,
  guestDetails,
  metaData,
  networkData,
} from './documents.ts';
import { readBodyText, Signals } from './signals.ts';

export interface GuestIdentity {
  readonly portId: string;
  readonly deviceId: string;
  readonly projectId: string;
}

interface Reply {
  readonly status: number;
  readonly body: string | Buffer;
  readonly type?: string;
}

const missing: Reply = { status: 404, body: '404 Not Found\n' };
const userDataReply = (base64: string): Reply => ({
  status: 200,
  body: Buffer.from(base64, 'base64'),
  type: 'application/octet-stream',
});
const versions = [
  '2012-08-10',
  '2013-04-04',
  '2013-10-17',
  '2015-10-15',
  '2016-06-30',
  '2016-10-06',
  '2017-02-22',
  '2018-08-27',
  '2020-10-14',
];
const ec2Versions = [
  '1.0',
  '2007-01-19',
  '2007-03-01',
  '2007-08-29',
  '2007-10-10',
  '2007-12-15',
  '2008-02-01',
  '2008-09-01',
  '2009-04-04',
];
const tokenSecondsMax = 21_600;
const passwordBytesMax = 1_020;

export class MetadataService {
  private readonly core: ComputeCore;
  private readonly key: Buffer;
  private readonly signals: Signals;

  constructor(core: ComputeCore) {
    this.core = core;
    this.key = Buffer.from(core.random.bytes(32));
    this.signals = new Signals((signal) => core.takeSignal(signal), core.clock);
  }

  async handle(
    request: IncomingMessage,
    response: ServerResponse,
    who: GuestIdentity,
  ): Promise<void> {
    let reply: Reply;
    try {
      reply = await this.answer(request, who);
    } catch (error) {
      this.core.log.error(
        { err: error, port: who.portId },
        `a metadata request failed: ${messageOf(error)}`,
      );
      reply = { status: 500, body: "The server's metadata could not be read. Try again later.\n" };
    }
    const body = Buffer.from(reply.body as string);
    response.writeHead(reply.status, {
      'Content-Type': reply.type ?? 'text/plain; charset=utf-8',
      'Content-Length': body.length,
    });
    response.end(request.method === 'HEAD' ? undefined : body);
  }

  private async answer(request: IncomingMessage, who: GuestIdentity): Promise<Reply> {
    const path = (request.url ?? '/').split('?', 1)[0] ?? '/';
    const parts = path.split('/').filter((part) => part !== '');
    if (parts.join('/') === 'latest/api/token') return this.token(request, who);
    const [tree, , leaf, name] = parts;
    const isPassword = parts.length === 3 && tree === 'openstack' && leaf === 'password';
    const isSignal = parts.length === 4 && tree === 'openstack' && leaf === 'signals';
    const posts = request.method === 'POST';
    const writes = (isPassword && posts) || (isSignal && (posts || request.method === 'PUT'));
    if (request.method !== 'GET' && request.method !== 'HEAD' && !writes)
      return { status: 405, body: '405 Method Not Allowed\n' };
    const shown = request.headers['x-aws-ec2-metadata-token'];
    if (typeof shown === 'string' && !this.isValid(shown, who))
      return { status: 401, body: '401 Unauthorized\n' };
    const server = await findServer(this.core.db, who.deviceId);
    if (server === undefined || server.project_id !== who.projectId) return missing;
    if (writes && isSignal) return await this.signals.answer(request, server, name ?? '');
    if (writes) return await this.takePassword(request, server);
    if (isPassword) return { status: 200, body: server.password ?? '' };
    if (parts.length === 3 && tree === 'openstack' && leaf === 'deployments.json')
      return await this.deployments(server);
    return replyTo(parts, await guestDetails(this.core, server));
  }

  private async deployments({ id: serverId, project_id: projectId }: ServerRow): Promise<Reply> {
    const body = await this.core.deploymentsFor?.({ serverId, projectId });
    return body === undefined ? missing : { status: 200, body, type: 'application/json' };
  }

  /** A guest can post its password once, until its owner clears it. */
  private async takePassword(request: IncomingMessage, server: ServerRow): Promise<Reply> {
    const password = await readBodyText(request, passwordBytesMax);
    if (password === undefined) return { status: 400, body: '400 Bad Request\n' };
    const taken = await updateServers(
      this.core.db,
      (row) => [
        row('id', '=', server.id),
        row.or([row('password', 'is', null), row('password', '=', '')]),
      ],
      { password },
    );
    return taken === 1 ? { status: 200, body: '' } : { status: 409, body: '409 Conflict\n' };
  }

  private token(request: IncomingMessage, who: GuestIdentity): Reply {
    if (request.method !== 'PUT') return { status: 405, body: '405 Method Not Allowed\n' };
    // A proxied request may not originate from the guest itself.
    if (request.headers['x-forwarded-for'] !== undefined)
      return { status: 403, body: '403 Forbidden\n' };
    const seconds = Number(request.headers['x-aws-ec2-metadata-token-ttl-seconds']);
    if (!Number.isSafeInteger(seconds) || seconds < 1 || seconds > tokenSecondsMax)
      return { status: 400, body: '400 Bad Request\n' };
    const until = String(Math.floor(this.core.clock.latestUs() / 1_000_000) + seconds);
    return { status: 200, body: `${until}.${this.sign(until, who)}` };
  }

  private sign(until: string, { portId, deviceId }: GuestIdentity): string {
    return createHmac('sha256', this.key)
      .update(`${until} ${portId} ${deviceId}`)
      .digest('base64url');
  }

  private isValid(token: string, who: GuestIdentity): boolean {
    const [until = '', signature = ''] = token.split('.');
    const expected = Buffer.from(this.sign(until, who));
    const shown = Buffer.from(signature);
    const same = shown.length === expected.length && timingSafeEqual(shown, expected);
    return same && Number(until) * 1_000_000 > this.core.clock.latestUs();
  }
}

function replyTo(parts: readonly string[], facts: GuestDetails): Reply {
  const [first, version, ...rest] = parts;
  if (first === undefined) return { status: 200, body: [...ec2Versions, 'latest'].join('\n') };
  if (first === 'openstack') return openstackReply(version, rest, facts);
  if (first !== 'latest' && !ec2Versions.includes(first)) return missing;
  return ec2Reply(
    [version, ...rest].filter((part) => part !== undefined),
    facts,
  );
}

function openstackReply(
  version: string | undefined,
  rest: readonly string[],
  facts: GuestDetails,
): Reply {
  if (version === undefined) return { status: 200, body: [...versions, 'latest'].join('\n') };
  if (version === 'content') {
    const file = filesOf(facts.server).find((one) => one.contentPath === `content/${rest[0]}`);
    const type = 'application/octet-stream';
    return file === undefined ? missing : { status: 200, body: file.content, type };
  }
  if (version !== 'latest' && !versions.includes(version)) return missing;
  const { user_data } = facts.server;
  const json = (value: object): Reply => ({
    status: 200,
    body: JSON.stringify(value),
    type: 'application/json',
  });
  const documents: Readonly<Record<string, () => Reply>> = {
    'meta_data.json': () => json(metaData(facts)),
    'network_data.json': () => json(networkData(facts)),
    'vendor_data.json': () => json({}),
    password: () => ({ status: 200, body: facts.server.password ?? '' }),
    'vendor_data2.json': () => json({}),
    ...(user_data === null ? {} : { user_data: () => userDataReply(user_data) }),
  };
  const [name] = rest;
  if (name === undefined) return { status: 200, body: Object.keys(documents).join('\n') };
  return (Object.hasOwn(documents, name) ? documents[name]?.() : undefined) ?? missing;
}

function ec2Reply(parts: readonly string[], facts: GuestDetails): Reply {
  const { user_data } = facts.server;
  const [first, ...rest] = parts;
  if (first === undefined)
    return {
      status: 200,
      body: ['meta-data/', ...(user_data === null ? [] : ['user-data'])].join('\n'),
    };
  if (first === 'user-data' && user_data !== null) return userDataReply(user_data);
  return first === 'meta-data' ? leafOf(ec2MetaData(facts), rest) : missing;
}

/** Returns a leaf's value or a directory listing, in which branches end in a slash. */
function leafOf(tree: Record<string, unknown>, path: readonly string[]): Reply {
  let at: unknown = tree;
  for (const part of path) {
    if (typeof at !== 'object' || at === null || !Object.hasOwn(at, part)) return missing;
    at = Reflect.get(at, part);
  }
  if (typeof at !== 'object' || at === null) return { status: 200, body: String(at) };
  const names = Object.entries(at)
    .filter(([name]) => name !== '_name')
    .map(([name, value]) => {
      if (typeof value !== 'object' || value === null) return name;
      return '_name' in value ? `${name}=${value._name}` : `${name}/`;
    });
  return { status: 200, body: names.join('\n') };
}
