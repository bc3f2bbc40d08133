// @covers dashboard docs
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { originOf, seededRandom, silentLogger, systemClock, systemRandom } from '#common';
import { withCode, withMessage } from '#common/testing/failures';
import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import { AtRestCipher, authenticatorFor } from '#core/identity';
import { Events, journalMigrations } from '#core/journal';
import { startTestCloud, type TestCloud } from '../identity/testing/cloud.ts';
import { TestDatabase } from '../state/testing/engines.ts';
import { Bundler } from './bundle.ts';
import { Downloads } from './downloads.ts';
import { type DashboardListener, listenDashboard } from './listener.ts';
import { LiveUpdates } from './live.ts';
import { SessionCookies } from './session.ts';
import { type SignOns, SingleSignOn } from './single-sign-on.ts';

const own = { 'x-pileus-dashboard': 'active' };
/** As the object store sends a page at its own address. */
const runnable = { 'Content-Security-Policy': 'sandbox allow-scripts allow-forms' };
const json = { 'content-type': 'application/json' };

let cloud: TestCloud;
let journal: TestDatabase;
let events: Events;
let emit: (projectId: string | undefined, id: string) => Promise<void>;
let live: LiveUpdates;
let dashboard: DashboardListener;
let url: string;

/** The headers of the last request that reached the API. */
let forwarded: readonly string[] = [];

beforeAll(async () => {
  cloud = await startTestCloud();
  journal = new TestDatabase('sqlite');
  const state = await journal.open([journalMigrations]);
  events = new Events(state, systemClock, systemRandom);
  emit = (projectId, id) =>
    state.transaction(async (transaction) => {
      await events.emit(transaction, {
        type: 'server.end',
        projectId,
        resource: { type: 'server', id },
      });
    });
  const authenticate = authenticatorFor(cloud.identity);
  live = new LiveUpdates({ events, authenticate, clock: systemClock, log: silentLogger });
  dashboard = await listenDashboard({
    only: 'all',
    objectRoles: ['member'],
    originOf,
    address: { host: '127.0.0.1', port: 0 },
    api: {
      ...cloud.server,
      serve: (request, response) => {
        forwarded = [...Object.keys(request.headers), ...request.rawHeaders];
        if (request.url?.endsWith('.html')) response.writeHead(200, runnable).end('<script>');
        else cloud.server.serve(request, response);
      },
      upgrade: ({ url: address, headers }, socket) => {
        socket.end(`HTTP/1.1 418 ${address} ${headers.cookie}\r\n\r\n`);
      },
    },
    authenticate,
    identity: cloud.identity,
    cookies: cookiesAt(() => systemClock.nowUs()),
    downloads: new Downloads(systemClock, systemRandom),
    singleSignOn: signOnBy({}),
    live,
    bundler: new Bundler(),
    clock: systemClock,
    log: silentLogger,
  });
  url = `http://127.0.0.1:${dashboard.port}`;
});
afterAll(async () => {
  await dashboard.close();
  await journal.remove();
  await cloud.close();
});

const signOnBy = (signOns: SignOns) =>
  new SingleSignOn({
    signOns: () => signOns,
    identity: cloud.identity,
    sealer,
    clock: systemClock,
    random: systemRandom,
    port: 11,
  });

const sealer = new AtRestCipher(seededRandom(1).bytes(32), systemRandom);
const cookiesAt = (nowUs: () => number) =>
  new SessionCookies({
    sealer,
    clock: { ...systemClock, nowUs },
    port: 11,
    isSecure: () => false,
    idleMs: 600_000,
  });

interface Ask {
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
}

async function ask(path: string, { method = 'GET', headers = own, body }: Ask = {}) {
  const payload = body === undefined ? {} : { body: JSON.stringify(body) };
  const answer = await request(`${url}${path}`, { method, headers, ...payload });
  const text = await answer.body.text();
  return { status: answer.statusCode, headers: answer.headers, text };
}

async function logIn(): Promise<{ cookie: string; project: string }> {
  const { username, password } = cloud.admin;
  const answer = await ask('/session', {
    method: 'POST',
    headers: { ...own, ...json },
    body: { username, password },
  });
  expect(answer.status).toBe(200);
  const [cookie = ''] = String(answer.headers['set-cookie']).split(';');
  return { cookie, project: JSON.parse(answer.text).project.id };
}

const open = (cookie: string, origin = url, path = '/live') =>
  new WebSocket(`${url.replace('http', 'ws')}${path}`, { headers: { cookie, origin } });

async function opened(cookie: string): Promise<WebSocket> {
  const socket = open(cookie);
  await once(socket, 'open');
  return socket;
}

/** The cookie of a new user who has no role in any project. */
async function logInWithoutProject(username: string): Promise<string> {
  const password = 'a long enough password';
  const headers = { ...own, ...json, cookie: (await logIn()).cookie };
  const user = { name: username, password };
  await ask('/api/identity/v3/users', { method: 'POST', headers, body: { user } });
  const answer = await ask('/session', { method: 'POST', headers, body: { username, password } });
  expect(JSON.parse(answer.text).project).toBeNull();
  return String(answer.headers['set-cookie']).split(';')[0] ?? '';
}

describe('a session', () => {
  test('is an HttpOnly cookie, and adds the token to API requests', async () => {
    const { username, password } = cloud.admin;
    const body = { username, password };
    const answer = await ask('/session', { method: 'POST', headers: { ...own, ...json }, body });
    expect(String(answer.headers['set-cookie'])).toMatch(/; HttpOnly; SameSite=Strict$/);
    expect(answer.text).not.toContain(String(answer.headers['x-subject-token'] ?? 'gAAAA'));
    const { cookie } = await logIn();
    const who = await ask('/session', { headers: { ...own, cookie } });
    expect(JSON.parse(who.text)).toMatchObject({
      user: { name: username },
      project: { name: 'admin' },
    });
    const users = await ask('/api/identity/v3/users', { headers: { ...own, cookie } });
    expect([users.status, JSON.parse(users.text).users[0].name]).toEqual([200, username]);
    // A page can test for a resource without the browser logging an error.
    const missing = { ...own, cookie, 'x-pileus-refusal': 'fine' };
    const none = await ask('/api/identity/v3/users/nobody', { headers: missing });
    expect([none.status, none.headers['x-pileus-refusal']]).toEqual([200, '404']);
    // Tenant content is never rendered in this origin.
    expect(users.headers['content-security-policy']).toBe("default-src 'none'; sandbox");
  });

  test("does not pass on the browser's Cache-Control, which an upload would store", async () => {
    const { cookie } = await logIn();
    await ask('/api/identity/v3/users', {
      headers: { ...own, cookie, 'Cache-Control': 'max-age=0' },
    });
    expect(forwarded).toContain('x-auth-token');
    expect(forwarded.join()).not.toMatch(/cache-control/i);
  });

  test('is refused for a wrong password', async () => {
    const body = { username: cloud.admin.username, password: 'wrong' };
    const answer = await ask('/session', { method: 'POST', headers: { ...own, ...json }, body });
    expect([answer.status, answer.headers['set-cookie']]).toEqual([401, undefined]);
    expect((await ask('/session')).text).toBe('null');
    expect((await ask('/api/identity/v3/users')).status).toBe(401);
  });

  test('rejects cross-origin requests that have only the cookie', async () => {
    const { cookie } = await logIn();
    for (const [method, path] of [
      ['GET', '/api/identity/v3/users'],
      ['POST', '/api/identity/v3/users'],
      ['GET', '/session'],
      ['DELETE', '/session'],
    ] as const)
      expect((await ask(path, { method, headers: { cookie } })).status, path).toBe(403);
    expect((await ask('/session', { headers: { ...own, cookie } })).text).not.toBe('null');
  });

  test('switches projects, and logging out also invalidates the earlier cookie', async () => {
    const { cookie } = await logIn();
    const headers = { ...own, ...json, cookie };
    const { projects } = JSON.parse((await ask('/session', { headers })).text);
    const other = projects.find(({ name }: { name: string }) => name !== 'admin');
    const body = { project_id: other.id };
    const entered = await ask('/session', { method: 'PUT', headers, body });
    expect(JSON.parse(entered.text).project.id).toBe(other.id);
    const [later = ''] = String(entered.headers['set-cookie']).split(';');
    const separate = await logIn();
    const closed = once(await opened(cookie), 'close');
    const out = await ask('/session', { method: 'DELETE', headers: { ...own, cookie: later } });
    expect(out.status).toBe(200);
    await closed;
    const kept = await ask('/session', { headers: { ...own, cookie: separate.cookie } });
    expect(kept.text).not.toBe('null');
    expect((await ask('/session', { headers: { ...own, cookie } })).text).toBe('null');
    expect((await ask('/api/identity/v3/users', { headers: { ...own, cookie } })).status).toBe(401);
  });

  test('counts only with the key of the page that logged in', async () => {
    const { username, password } = cloud.admin;
    const keyed = (key: string) => ({ ...own, 'x-pileus-session-key': key });
    const headers = { ...keyed('his'), ...json };
    const login = await ask('/session', { method: 'POST', headers, body: { username, password } });
    const [bound = ''] = String(login.headers['set-cookie']).split(';');
    const status = async (cookie: string, more: object) =>
      (await ask('/api/identity/v3/users', { headers: { ...more, cookie } })).status;
    expect(await status(bound, keyed('his'))).toBe(200);
    expect(forwarded.join()).not.toMatch(/session-key/i);
    expect(await status(bound, own)).toBe(401);
    // A site on another port of the host has set its owner's cookie in a visitor's browser.
    for (const planted of [bound, (await logIn()).cookie]) {
      expect(await status(planted, keyed('hers'))).toBe(401);
      const [error] = await once(open(planted, url, '/live?session_key=hers'), 'error');
      expect(error.message).toContain('403');
    }
    const socket = open(bound, url, '/live?session_key=his');
    await once(socket, 'open');
    socket.close();
  });

  test('expires when idle, and cannot be forged', () => {
    let nowUs = 1e15;
    const cookies = cookiesAt(() => nowUs);
    let written = '';
    cookies.write(
      { setHeader: (_: string, text: string) => (written = text) } as never,
      'token',
      '',
    );
    const [cookie = ''] = written.split(';');
    const read = (text: string) => cookies.read({ headers: { cookie: text } } as never)?.token;
    expect(read(`other=1; ${cookie}`)).toBe('token');
    expect(read(cookie.slice(0, -4))).toBeUndefined();
    expect(read('pileus-11=v1.AAAA')).toBeUndefined();
    nowUs += 601e6;
    expect(read(cookie)).toBeUndefined();
  });
});

test("a tenant's page cannot run, whatever policy the object store gives it", async () => {
  const { headers } = await ask('/shared/v1/AUTH_a/site/a.html', { headers: {} });
  expect([headers['content-security-policy']].flat().join()).toContain(
    "default-src 'none'; sandbox",
  );
});

describe('a download', () => {
  const link = (path: string, userId = 'u', projectId = 'p') => ({
    path,
    token: 't',
    owner: { userId, projectId },
  });

  test("is never evicted by other users' downloads, and each project gets a share", () => {
    const downloads = new Downloads(systemClock, systemRandom);
    const hers = downloads.offer(link('/hers', 'her'));
    const his = Array.from({ length: 1_001 }, () => downloads.offer(link('/his', 'him')));
    const found = [hers, his[0], his[1]].map((id) => downloads.take(id ?? '')?.path);
    expect(found).toEqual(['/hers', undefined, '/his']);
    for (let count = 0; count < 3_000; count++) downloads.offer(link('/more', `u${count % 3}`));
    expect(() => downloads.offer(link('/late', 'late'))).toThrow(withCode('too-many-downloads'));
    expect(downloads.take(downloads.offer(link('/other', 'other', 'q')))?.path).toBe('/other');
  });

  test('has a short-lived, single-use URL that works only for objects', async () => {
    let nowMs = 0;
    const downloads = new Downloads({ ...systemClock, monotonicMs: () => nowMs }, systemRandom);
    const [first, second] = [downloads.offer(link('/a')), downloads.offer(link('/b'))];
    expect(downloads.take(first)).toMatchObject({ path: '/a', token: 't' });
    expect(downloads.take(first)).toBeUndefined();
    nowMs += 61_000;
    expect(downloads.take(second)).toBeUndefined();
    const { cookie } = await logIn();
    const headers = { ...own, ...json, cookie };
    const offer = (path: string) => ask('/downloads', { method: 'POST', headers, body: { path } });
    expect((await offer('/identity/v3/users')).status).toBe(400);
    const migrated = '0b9f3a52-7c1e-4d7b-9a55-3f2f6f1f0c11';
    expect((await offer(`/object-store/v1/AUTH_a/b/c?version-id=${migrated}`)).status).toBe(200);
    const { url: address } = JSON.parse((await offer('/object-store/v1/AUTH_a/b/c')).text);
    const fetched = await ask(address, { headers: {} });
    expect(fetched.headers['content-security-policy']).toBe("default-src 'none'; sandbox");
    expect((await ask(address, { headers: {} })).text).toContain('already used');
  });
});

describe('the page', () => {
  test('loads scripts and styles only from its own origin', async () => {
    const page = await ask('/servers/some-id', { headers: {} });
    expect(page.headers['content-security-policy']).toMatch(
      /^default-src 'none'; script-src 'self';/,
    );
    const assets = [...page.text.matchAll(/(?:href|src)="([^"]+)"/g)].map(([, path]) =>
      String(path),
    );
    expect(assets.filter((path) => /\/(app|look)-/.test(path))).toHaveLength(2);
    for (const path of assets) {
      const asset = await ask(path, { headers: { 'accept-encoding': 'gzip' } });
      expect([asset.status, asset.headers['content-encoding']]).toEqual([200, 'gzip']);
    }
    expect((await ask('/assets/other.js', { headers: {} })).status).toBe(404);
  });

  test('links to the manual, which needs no session', async () => {
    const { location } = (await ask('/manual/', { headers: {} })).headers;
    const { text } = await ask(String(location), { headers: {} });
    expect(text).toMatch(/href="\/assets\/look-.*<a href="user\/s3.md">/s);
    const picture = await ask('/manual/docs/dashboard.png', { headers: {} });
    expect(picture.headers['content-type']).toBe('image/png');
    expect((await ask('/manual/package.json', { headers: {} })).status).toBe(404);
  });

  test("shows the manual's charts, which cannot run as a page", async () => {
    const { text } = await ask('/manual/docs/performance.md', { headers: {} });
    expect(text).toContain('<img src="charts/requests.svg"');
    const { headers } = await ask('/manual/docs/charts/requests.svg', { headers: {} });
    expect(headers['content-type']).toBe('image/svg+xml');
    expect(headers['content-security-policy']).toMatch(/^default-src 'none';.* sandbox$/);
  });
});

describe('the live update websocket', () => {
  test('sends no paths to a user without a project, even for unscoped requests', async () => {
    const socket = await opened(await logInWithoutProject('roleless'));
    const heard = once(socket, 'message');
    live.answered({
      atUs: 0,
      service: 'orchestration',
      action: '',
      method: 'POST',
      path: '/private',
      status: 200,
      userId: undefined,
      projectId: undefined,
      from: '',
      requestId: '',
      globalRequestId: undefined,
    });
    expect(JSON.parse(String((await heard)[0]))).toEqual({ changed: 'orchestration' });
    socket.close();
  });

  test("is refused above a user's limit, without affecting other users", async () => {
    const greedy = await logInWithoutProject('greedy');
    const sockets = await Promise.all(Array.from({ length: 256 }, () => opened(greedy)));
    await expect(opened(greedy)).rejects.toThrow(withMessage(/503/));
    sockets.push(await opened((await logIn()).cookie));
    for (const socket of sockets) socket.terminate();
    await until(async () => expect((await opened(greedy)).terminate()).toBeUndefined());
  });

  test("sends a project's changes only to that project", async () => {
    const { cookie, project } = await logIn();
    const socket = open(cookie);
    const told: unknown[] = [];
    socket.on('message', (line) => told.push(JSON.parse(String(line))));
    await new Promise((resolve) => socket.once('open', resolve));
    // The feed is followed from its end at the first poll.
    await until(async () =>
      expect(
        await (async () => {
          await emit('another', 'theirs');
          await emit(project, 'mine');
          return told.length;
        })(),
      ).toBeGreaterThan(0),
    );
    await emit(undefined, 'nobody’s');
    await until(() => expect(told).toContainEqual({ changed: 'cloud' }));
    const mine = { event: 'server.end', resource: 'server', id: 'mine' };
    expect(told.filter((one) => !('changed' in (one as object)))).toEqual(
      told.filter((one) => !('changed' in (one as object))).map(() => mine),
    );
    socket.close();
  });

  test('rejects other origins, and requests without a session', async () => {
    const { cookie } = await logIn();
    const refused = (socket: WebSocket) =>
      new Promise((resolve) => socket.once('error', (error) => resolve(error.message)));
    for (const path of ['/live', '/console?token=t']) {
      expect(await refused(open(cookie, 'http://elsewhere.example', path))).toMatch(/403/);
      expect(await refused(open('pileus-11=v1.AAAA', url, path))).toMatch(/403/);
    }
    // Console connections go to the API, without the cookie.
    const status = new Promise((resolve) =>
      open(cookie, url, '/console?token=t').once('unexpected-response', (_, { statusMessage }) =>
        resolve(statusMessage),
      ),
    );
    expect(await status).toBe('/compute-console/websockify?token=t undefined');
  });
});
