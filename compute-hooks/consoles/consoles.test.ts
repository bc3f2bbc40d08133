/** Console URLs: who may get one, and when and how often a token is accepted. */

import { get } from 'node:http';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { fetch } from '#common/testing/http';
import { shiftedClock } from '../../core/identity/testing/shifted-clock.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';

const clock = shiftedClock();
let cloud: ComputeCloud;
let id: string;
beforeAll(async () => {
  cloud = await startComputeCloud({ clock, settings: { consoleTokenMs: 600_000, consolesMax: 2 } });
  const created = await cloud.call('member', 'POST', '/servers', {
    server: { name: 'seen', imageRef: imageId, flavorRef: '1' },
  });
  id = created.body.server.id;
  await cloud.settled();
});
afterAll(() => cloud.close());

const requestConsole = (protocol: string, type: string, token = 'member') =>
  cloud.call(
    token,
    'POST',
    `/servers/${id}/remote-consoles`,
    { remote_console: { protocol, type } },
    '2.8',
  );

const serialAddress = async (): Promise<string> => {
  const { body } = await requestConsole('serial', 'serial');
  const { pathname, search } = new URL(body.remote_console.url);
  return `${cloud.url.replace(/^http/, 'ws')}${pathname}${search}`;
};

/** The socket once it is open, or the status of the refusal. */
const open = (address: string, options = {}): Promise<WebSocket | number> =>
  new Promise((resolve, reject) => {
    const socket = new WebSocket(address, options);
    socket.once('open', () => resolve(socket));
    socket.once('unexpected-response', (_request, response) => resolve(response.statusCode ?? 0));
    socket.once('error', reject);
  });

const opened = async (address: string): Promise<WebSocket> => {
  const socket = await open(address);
  if (typeof socket === 'number') throw new Error(`refused with ${socket}`);
  return socket;
};

describe('consoles', () => {
  test("are issued to the server's owner, for the supported types", async () => {
    expect((await requestConsole('vnc', 'novnc')).body.remote_console.url).toMatch(
      /\/compute-console\/vnc_auto\.html\?path=%3Ftoken%3D[0-9a-f-]{36}$/,
    );
    expect((await requestConsole('vnc', 'novnc', 'other')).status).toBe(404);
    expect((await requestConsole('vnc', 'novnc', 'reader')).status).toBe(403);
    const spice = await requestConsole('spice', 'spice-html5');
    expect([spice.status, spice.body.badRequest.message]).toEqual([
      400,
      'Unavailable console type spice-html5',
    ]);
    expect((await requestConsole('serial', 'novnc')).status).toBe(400);
    const old = await cloud.call('member', 'POST', `/servers/${id}/action`, {
      'os-getVNCConsole': { type: 'novnc' },
    });
    expect(old.body.console.type).toBe('novnc');
  });

  test('carry bytes in both directions, with a single-use token', async () => {
    const address = await serialAddress();
    const token = new URL(address).searchParams.get('token');
    const details = await cloud.call('admin', 'GET', `/os-console-auth-tokens/${token}`);
    expect(details.body.console.instance_uuid).toBe(id);
    const socket = await opened(address);
    const received = new Promise((resolve) => socket.once('message', resolve));
    socket.send('echo');
    expect(String(await received)).toBe('echo');
    expect(await open(address)).toBe(403);
    expect((await cloud.call('admin', 'GET', `/os-console-auth-tokens/${token}`)).status).toBe(404);
    // A new serial connection replaces the previous one.
    const over = new Promise((resolve) => socket.once('close', resolve));
    const second = await opened(await serialAddress());
    expect(await over).toBe(4001);
    second.terminate();
  });

  test('close the guest connection after an invalid handshake', async () => {
    const address = await serialAddress();
    const hypervisor = cloud.hypervisors.get('one');
    if (hypervisor === undefined) throw new Error('no such host');
    const opening = vi.spyOn(hypervisor, 'open');
    const status = await new Promise((resolve, reject) => {
      const headers = { Connection: 'Upgrade', Upgrade: 'websocket' };
      const asked = get(address.replace(/^ws/, 'http'), { headers }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      asked.once('error', reject);
    });
    expect(status).toBe(400);
    const stream = await opening.mock.results[0]?.value;
    opening.mockRestore();
    expect(stream?.destroyed).toBe(true);
  });

  test('reject wrong or expired tokens, foreign origins, and connections over the limit', async () => {
    const address = await serialAddress();
    const base = address.replace(/\?.*/, '');
    expect(await open(base)).toBe(403);
    expect(await open(`${base}?token=00000000-0000-4000-8000-000000000000`)).toBe(403);
    expect(await open(address, { origin: 'http://evil.example' })).toBe(403);
    clock.skip(600);
    expect(await open(address)).toBe(403);
    const sockets: WebSocket[] = [];
    for (let n = 0; n < 2; n++) {
      const { body } = await requestConsole('vnc', 'novnc');
      const token = decodeURIComponent(body.remote_console.url).split('token=')[1];
      sockets.push(await opened(`${base}?token=${token}`));
    }
    expect(await open(await serialAddress())).toBe(503);
    for (const socket of sockets) socket.terminate();
  });

  test('are available only while the user is authorized', async () => {
    const { body } = await requestConsole('serial', 'serial', 'admin');
    const { pathname, search } = new URL(body.remote_console.url);
    const socket = await opened(await serialAddress());
    const address = `${cloud.url.replace(/^http/, 'ws')}${pathname}${search}`;
    cloud.allow('admin', false);
    expect(await open(address)).toBe(403);
    expect(socket.readyState).toBe(WebSocket.OPEN);
    const ended = new Promise((resolve) => socket.once('close', resolve));
    cloud.allow('member', false);
    expect(await ended).toBe(4003);
    expect(await open(await serialAddress())).toBe(403);
    cloud.allow('member', true);
    (await opened(await serialAddress())).terminate();
  });

  test('close when the server is deleted, which also revokes their tokens', async () => {
    const address = await serialAddress();
    await cloud.call('member', 'POST', `/servers/${id}/action`, { 'os-stop': null });
    await cloud.settled();
    expect((await requestConsole('serial', 'serial')).status).toBe(409);
    await cloud.call('member', 'DELETE', `/servers/${id}`);
    await cloud.settled();
    expect(await open(address)).toBe(403);
  });

  test('serve the noVNC page, and no other local files', async () => {
    const page = (path: string) => fetch(`${cloud.url}/compute-console${path}`);
    expect((await page('/vnc_auto.html')).headers.get('content-type')).toMatch(/html/);
    expect((await page('/novnc/core/rfb.js')).status).toBe(200);
    expect((await page('/novnc/core/..%2f..%2f..%2fws/index.js')).status).toBe(404);
    expect((await page('/novnc/package.json')).status).toBe(404);
  });
});
