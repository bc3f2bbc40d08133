/** Probes of S3, Swift, identity and NBD, with a new connection for each request. */

import aws4 from 'aws4';
import { request } from '#common/testing/http';
import { type CloudInfo, run, runOk } from '../../support/cloud.ts';
import { Keystone } from '../../support/keystone.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { Probe } from './probe.ts';

interface Call {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly body?: Buffer | string | undefined;
}

/** Fails on every error status but a read's 404. */
async function send(url: string, { method = 'GET', headers = {}, body }: Call) {
  const signal = AbortSignal.timeout(10_000);
  const answer = await request(url, { method, headers, body: body ?? null, signal, reset: true });
  const [status, bytes] = [answer.statusCode, Buffer.from(await answer.body.arrayBuffer())];
  if (status >= 300 && (status !== 404 || method !== 'GET'))
    throw new Error(`${method} ${url}: ${status} ${bytes}`);
  return { status, bytes, headers: answer.headers };
}

async function missing(numbers: readonly number[], isThere: (n: number) => Promise<boolean>) {
  const lost = [];
  for (const n of numbers) if (!(await isThere(n))) lost.push(n);
  return lost;
}

/** Every fourth body is large enough for a blob. */
const bodyOf = (n: number) => Buffer.alloc(n % 4 === 0 ? 100_000 : 3_000, `${n} `);

async function objectProbe(
  name: string,
  request: (method: string, path: string, body?: Buffer) => ReturnType<typeof send>,
) {
  const bucket = `/probe-${name.toLowerCase()}`;
  await request('PUT', bucket);
  const isThere = async (n: number) =>
    (await request('GET', `${bucket}/${n}`)).bytes.equals(bodyOf(n));
  return new Probe({
    name,
    everyMs: 250,
    inFlightMax: 50,
    write: (n) => request('PUT', `${bucket}/${n}`, bodyOf(n)),
    findLost: (numbers) => missing(numbers, isThere),
  });
}

function s3Probe({ endpoints, s3 }: CloudInfo) {
  const keys = { accessKeyId: s3.access_key, secretAccessKey: s3.secret_key };
  const { host } = new URL(endpoints.s3);
  return objectProbe('S3', (method, path, body) => {
    const signed = aws4.sign({ host, service: 's3', method, path, body: body ?? '' }, keys);
    const headers = signed.headers as Record<string, string>;
    return send(endpoints.s3 + path, { method, headers, body });
  });
}

async function swiftProbe({ endpoints, admin }: CloudInfo) {
  const user = {
    'x-auth-user': `${admin.project}:${admin.username}`,
    'x-auth-key': admin.password,
  };
  const session = (await send(endpoints.swift_auth_v1, { headers: user })).headers;
  const headers = { 'x-auth-token': String(session['x-auth-token']) };
  return objectProbe('Swift', (method, path, body) =>
    send(`${session['x-storage-url']}${path}`, { method, headers, body }),
  );
}

async function apiProbe(info: CloudInfo) {
  const { token } = await Keystone.open(info);
  const headers = { 'x-auth-token': token, 'content-type': 'application/json' };
  const url = `${info.endpoints.identity}/projects`;
  const isThere = async (n: number) =>
    JSON.parse(String((await send(`${url}?name=probe-${n}`, { headers })).bytes)).projects.length >
    0;
  return new Probe({
    name: 'API',
    everyMs: 1_000,
    inFlightMax: 12,
    write: (n) =>
      send(url, { method: 'POST', headers, body: `{"project": {"name": "probe-${n}"}}` }),
    findLost: (numbers) => missing(numbers, isThere),
  });
}

async function volumeProbe(machine: TestMachine) {
  const create = ['volume', 'create', '--name', 'probe', '--size', '64MiB', '--export', '--json'];
  const volume = ['-f', 'raw', JSON.parse(await machine.pileus(create)).nbd];
  const block = (n: number) => `-P ${1 + (n % 255)} ${4096 * n} 4k`;
  return new Probe({
    name: 'NBD',
    everyMs: 1_000,
    inFlightMax: 1,
    write: (n) =>
      runOk('qemu-io', [...volume, '-c', `write ${block(n)}`, '-c', 'flush'], { timeoutMs: 8_000 }),
    findLost: async (numbers) => {
      const reads = numbers.flatMap((n) => ['-c', `read ${block(n)}`]);
      const { stdout, stderr } = await run('qemu-io', [...volume, ...reads]);
      if (stderr !== '') throw new Error(stderr);
      const isThere = async (n: number) =>
        stdout.includes(`4096/4096 bytes at offset ${4096 * n}\n`) &&
        !stdout.includes(`failed at offset ${4096 * n},`);
      return missing(numbers, isThere);
    },
  });
}

export async function startClientProbes(machine: TestMachine, known?: CloudInfo): Promise<Probe[]> {
  const info = known ?? (await machine.info());
  return Promise.all([s3Probe(info), swiftProbe(info), apiProbe(info), volumeProbe(machine)]);
}

/** Logs in to the dashboard. Returns a check of whether that session is still valid. */
export async function dashboardSession({ endpoints, admin }: CloudInfo) {
  const url = new URL('/session', endpoints.dashboard).href;
  const headers = { 'x-pileus-dashboard': '1', 'content-type': 'application/json' };
  const body = JSON.stringify({ username: admin.username, password: admin.password });
  const answer = await send(url, { method: 'POST', headers, body });
  const [cookie = ''] = String(answer.headers['set-cookie']).split(';');
  return async (): Promise<boolean> => {
    const { bytes } = await send(url, { headers: { ...headers, cookie } });
    return JSON.parse(String(bytes))?.user.name === admin.username;
  };
}
