/** With 256 stalled 1 GiB uploads, memory stays within the bound of proxy/DESIGN.md. */

import * as fs from 'node:fs';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { startStorage } from '../support/light-clouds.ts';

const uploads = 256;
const declaredBytes = 1 << 30;
/** What each upload sends before it stalls. Together that is well above the limit. */
const sentBytes = 4 * 1024 * 1024;

/** Per upload: the buffered body, data in flight to three replicas, and allocator slack. */
const bytesPerUpload = 1.5 * 1024 * 1024;
/** Uncollected garbage, independent of the number of uploads. */
const bytesOverall = 256 * 1024 * 1024;

function figureOf(pid: number, file: 'status' | 'io', name: string): number {
  const text = fs.readFileSync(`/proc/${pid}/${file}`, 'utf8');
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1]);
}

test('256 stalled uploads of 1 GiB stay within the memory bound and are not visible', async () => {
  const cloud = await startStorage('uploads', { cloud: { replicas: 3 } });
  onTestFinished(() => cloud.remove());
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  expect((await fetch(`${url}/big`, { method: 'PUT', headers })).status).toBe(201);
  const { port, pathname } = new URL(url);
  const pid = cloud.pidOf('data-plane');
  const readBytes = () => figureOf(pid, 'io', 'rchar');
  const [idleKiB, readBefore] = [figureOf(pid, 'status', 'VmRSS'), readBytes()];
  const body = noise(sentBytes, 'u');
  const errors: Error[] = [];
  const sockets = Array.from({ length: uploads }, (_, at) => {
    const socket = connect(Number(port), '127.0.0.1').on('error', (error) => errors.push(error));
    socket.write(
      `PUT ${pathname}/big/${at} HTTP/1.1\r\nHost: x\r\nX-Auth-Token: ${token}\r\nContent-Length: ${declaredBytes}\r\n\r\n`,
    );
    socket.write(body);
    return socket;
  });
  await until(() => errors.length > 0 || readBytes() - readBefore >= uploads * sentBytes);
  expect(errors).toEqual([]);
  const growthBytes = (figureOf(pid, 'status', 'VmHWM') - idleKiB) * 1024;
  expect(growthBytes).toBeLessThan(uploads * bytesPerUpload + bytesOverall);
  // The server closes its side when it has aborted an upload.
  await Promise.all(
    sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve).resume().end())),
  );
  expect(await (await fetch(`${url}/big`, { headers })).text()).toBe('');
});
