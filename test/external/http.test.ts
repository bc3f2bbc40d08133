/** Outgoing HTTP against a server that hangs, requests a delay or uses HTTP/1.0. */
// @covers common/http
// @needs images

import { createServer } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { systemNet } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { freePortBase, TestCloud } from '../support/cloud.ts';
import { ProjectClient } from '../support/project-client.ts';
import { S3Client } from '../support/s3-client.ts';
import { host } from './daemon.ts';

const faults = ['silent', 'later', 'old'] as const;
const template = 'heat_template_version: 2018-08-31\n';
const port = await freePortBase();
const origin = `http://${host}:${port}`;
const arrivals = new Map<string, number[]>();

/** The first path segment selects the fault for its first request. */
const server = createServer(async (request, response) => {
  await request.toArray();
  const { url = '' } = request;
  const fault = arrivals.has(url) ? '' : url.split('/')[1];
  arrivals.set(url, [...(arrivals.get(url) ?? []), performance.now()]);
  if (fault === 'silent' || url === '/dead') return;
  if (fault === 'later') response.writeHead(429, { 'retry-after': '8' }).end();
  else request.socket.end(`HTTP/1.0 200 OK\r\n\r\n${template}`);
});

let cloud: TestCloud;
let api: ProjectClient;
let project: string | undefined;
let s3: S3Client;
beforeAll(async () => {
  await systemNet.listen(server, { host, port });
  const targets = [...faults, 'fine'].map((fault) => `${fault}=${origin}/${fault}/bucket`);
  const settings = {
    image: {
      guest: false,
      webDownloadHosts: host,
      webDownloadPorts: `${port}`,
      uploadIdleMs: 5_000,
    },
    compute: { hypervisor: 'fake' },
    network: { backend: 'none' },
    alarm: { actionHosts: host },
    orchestration: { templateHosts: host },
    s3: { notificationTargets: `${targets.join(',')},dead=${origin}/dead` },
    swift: {
      syncIntervalMs: 9_000,
      syncRealms: `realm=key ${faults.map((fault) => `realm/${fault}=${origin}/${fault}/v1`).join(' ')}`,
    },
  };
  cloud = await TestCloud.start('external-http', JSON.stringify(settings));
  api = new ProjectClient(cloud);
  project = (await api.call<{ projects: { id: string }[] }>('GET', '/v3/projects?name=admin'))
    .projects[0]?.id;
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
});
afterAll(async () => {
  s3.close();
  server.close().closeAllConnections();
  await cloud.remove();
});

async function notifyingBucket(name: string): Promise<void> {
  await s3.send({ method: 'PUT', path: `/${name}` });
  const body = `<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:::${name}</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>`;
  expect((await s3.send({ method: 'PUT', path: `/${name}?notification`, body })).status).toBe(200);
}

describe.concurrent.each(faults)('a web server that is %s', (fault) => {
  async function delivered(name: string): Promise<void> {
    const times = async () => arrivals.get(`/${fault}/${name}`) ?? [];
    const [first = 0, second = 0] = await until(
      times,
      ({ length }) => length >= (fault === 'old' ? 1 : 2),
    );
    if (fault === 'later') expect(second - first).toBeGreaterThan(7_900);
  }

  test('serves an image import', async () => {
    const { id } = await api.call('POST', '/image/v2/images', {
      disk_format: 'raw',
      container_format: 'bare',
    });
    await api.call('POST', `/image/v2/images/${id}/import`, {
      method: { name: 'web-download', uri: `${origin}/${fault}/image` },
    });
    await delivered('image');
    const image = await until(
      () => api.call('GET', `/image/v2/images/${id}`),
      ({ status }) => status === 'active',
    );
    expect(image.size).toBe(template.length);
  });

  test('serves a template, or the request fails with the reason', async () => {
    const validate = () =>
      api.call('POST', `/orchestration/v1/${project}/validate`, {
        template_url: `${origin}/${fault}/template`,
      });
    if (fault !== 'old') await expect(validate()).rejects.toThrow(/: 400 .*(429|timeout)/i);
    expect(await validate()).toHaveProperty('Parameters');
  });

  test('receives an alarm action', async () => {
    await api.call('POST', '/alarming/v2/alarms', {
      name: fault,
      type: 'event',
      event_rule: { event_type: 'image.*' },
      alarm_actions: [`${origin}/${fault}/alarm`],
    });
    await api.call('POST', '/image/v2/images', {});
    await delivered('alarm');
  });

  test('receives a bucket notification', async () => {
    await notifyingBucket(fault);
    await s3.send({ method: 'PUT', path: `/${fault}/a`, body: 'a' });
    await delivered('bucket');
  });

  test('receives a synced container', async () => {
    const { admin, endpoints } = cloud.info;
    const login = await fetch(endpoints.swift_auth_v1, {
      headers: {
        'x-auth-user': `${admin.project}:${admin.username}`,
        'x-auth-key': admin.password,
      },
    });
    const headers = {
      'x-auth-token': login.headers.get('x-auth-token') ?? '',
      'x-container-sync-to': `//realm/${fault}/AUTH_a/copy`,
      'x-container-sync-key': 'key',
    };
    for (const path of ['', '/a'])
      expect(
        (
          await fetch(`${login.headers.get('x-storage-url')}/sync-${fault}${path}`, {
            method: 'PUT',
            headers,
          })
        ).status,
      ).toBe(201);
    await delivered('v1/AUTH_a/copy/a');
  });
});

test('a dead notification target delays no other', async () => {
  for (const name of ['dead', 'fine']) await notifyingBucket(name);
  for (let at = 0; at < 100; at++) await s3.send({ method: 'PUT', path: '/dead/a', body: 'a' });
  await s3.send({ method: 'PUT', path: '/fine/a', body: 'a' });
  await until(() => expect(arrivals.has('/fine/bucket')).toBe(true));
});
