/** Each website has an origin of its own, by name or by port, and only its owner's CORS rules. */
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { acceptAlsoAt, systemClock, systemNet } from '#common';
import { withCode } from '#common/testing/failures';
import { request } from '#common/testing/http';
import { bucketAdmin } from '../admin/bucket-admin.ts';
import { type S3TestServer, startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { projectSlotsMax, SiteSlots } from './site-slots.ts';

let world: S3TestServer;
/** Another program, at the first port of the range. */
const squatter = createServer();
let firstSitePort = 0;

beforeAll(async () => {
  await systemNet.listen(squatter, { host: '127.0.0.1', port: 0 });
  const bound = squatter.address();
  firstSitePort = typeof bound === 'object' && bound !== null ? bound.port : 0;
  world = await startS3TestServer({ firstSitePort, s3: { corsOrigins: '*' } });
  await publish('AUTH_red', 'handbook');
  await publish('AUTH_blue', 'shop');
});
afterAll(async () => {
  squatter.close();
  await world.close();
});

async function publish(account: string, name: string, metadata = {}): Promise<void> {
  const { containers, objects } = world.objects;
  await containers.create({ account, name, globalName: true, metadata });
  const admin = bucketAdmin(world.objects, { clock: systemClock });
  await admin.setOptions({ account, container: name }, { website: true });
  const container = await containers.open(account, name);
  const body = Buffer.from(`page of ${name}`);
  const fields = { contentType: 'text/html', metadata: {}, headers: {}, system: {} };
  await objects.put({ container, name: 'index.html', body, ...fields });
}

/** As a browser for which every host name is this machine. */
async function visit(url: string, sent: Record<string, string> = {}, method = 'GET') {
  const { host, port, pathname, search } = new URL(url);
  const { statusCode, headers, body } = await request(
    `http://127.0.0.1:${port}${pathname}${search}`,
    { method, headers: { host, accept: 'text/html', ...sent } },
  );
  return { status: statusCode, headers, to: String(headers.location), text: await body.text() };
}

/** An address of this machine below which browsers resolve no names. */
const byAddress = (url: string): string => url.replace('127.0.0.1', '127.0.0.2');
const addressOf = async (bucket: string) =>
  (await visit(byAddress(`${world.endpoint}/~${bucket}`))).to;

test('on the same machine, the path of a site leads to a name below localhost', async () => {
  const own = `http://handbook.web.localhost:${world.port}`;
  expect((await visit(`${world.endpoint}/~handbook/a/b?c=d`)).to).toBe(`${own}/a/b?c=d`);
  const { text, headers } = await visit(`${own}/`);
  expect([text, headers['content-security-policy']]).toEqual(['page of handbook', undefined]);
  expect((await visit(`${own}/~handbook//elsewhere.example`)).to).toBe('/elsewhere.example');
  expect((await visit(`${own}/~shop/`)).status).toBe(404);
});

test('at an IP address, each site gets a free port, which serves nothing else', async () => {
  const [handbook = '', shop = '', again] = await Promise.all(
    ['handbook', 'shop', 'handbook'].map(addressOf),
  );
  expect(again).toBe(handbook);
  const ports = [handbook, shop].map((url) => Number(new URL(url).port));
  expect(new Set([...ports, world.port, firstSitePort]).size).toBe(4);
  expect((await visit(shop)).text).toBe('page of shop');
  expect((await visit(handbook, { host: 'shop.web.localhost' })).text).toBe('page of handbook');
  for (const path of ['shop/index.html', '~shop/'])
    expect((await visit(handbook + path)).status).toBe(404);
  expect((await visit(`${handbook}new`, {}, 'PUT')).status).toBe(405);
});

test('a shared address has the ports of earlier and later sites', async () => {
  const earlier = await addressOf('shop');
  const shared = await acceptAlsoAt({ host: '127.0.0.1', port: world.port }, '127.0.0.2');
  await publish('AUTH_blue', 'later');
  const read = async (url: string) => await (await request(url)).body.text();
  const pages = [await read(earlier), await read(await addressOf('later'))];
  shared.close();
  expect(pages).toEqual(['page of shop', 'page of later']);
});

test("a port does not pass to another project with its bucket's name", async () => {
  await publish('AUTH_red', 'moved');
  const former = await addressOf('moved');
  const container = await world.objects.containers.open('AUTH_red', 'moved');
  await world.objects.objects.delete({ container, name: 'index.html' });
  await world.objects.containers.delete('AUTH_red', 'moved');
  await publish('AUTH_blue', 'moved');
  expect((await visit(former)).status).toBe(404);
  expect(await addressOf('moved')).not.toBe(former);
});

test('a project at its limit of ports reuses those of its former sites', async () => {
  const account = 'AUTH_green';
  const slots = new SiteSlots(world.objects, systemClock);
  const claim = (container: string) => slots.ensure({ api: 's3', account, container });
  const taken: number[] = [];
  for (let at = 0; at < projectSlotsMax; at++) {
    await publish(account, `site-${at}`);
    taken.push(await claim(`site-${at}`));
  }
  await expect(claim('more')).rejects.toThrow(withCode('no-site-address', 's3.websiteDomains'));
  const container = await world.objects.containers.open(account, 'site-3');
  await world.objects.objects.delete({ container, name: 'index.html' });
  await world.objects.containers.delete(account, 'site-3');
  await publish(account, 'more');
  expect(await claim('more')).toBe(taken[3]);
  const admin = bucketAdmin(world.objects, { clock: systemClock });
  await admin.setOptions({ account, container: 'site-7' }, { website: false });
  expect(await claim('further')).toBe(taken[7]);
});

test('behind a proxy, a site without a domain names the setting', async () => {
  const { status, text } = await visit(`${world.endpoint}/~shop/`, { host: 's3.example.org' });
  expect([status, text]).toEqual([400, expect.stringContaining('s3.websiteDomains')]);
});

test("a site has only its owner's CORS headers, whatever the cloud allows for buckets", async () => {
  const origin = 'http://unrelated.example';
  const urls = [
    `${world.endpoint}/~handbook/`,
    `http://handbook.web.localhost:${world.port}/`,
    await addressOf('handbook'),
  ];
  const allowed = async () => {
    const asking = { origin, 'access-control-request-method': 'GET' };
    const replies = urls.flatMap((url) => [visit(url, { origin }), visit(url, asking, 'OPTIONS')]);
    return (await Promise.all(replies)).map((one) => one.headers['access-control-allow-origin']);
  };
  expect(await allowed()).toEqual(Array(6).fill(undefined));
  const bucket = { account: 'AUTH_red', container: 'handbook' };
  await bucketAdmin(world.objects, { clock: systemClock }).setOptions(bucket, {
    corsOrigins: [origin],
  });
  expect(await allowed()).toEqual(Array(6).fill(origin));
});

test("a browser is sent from a container of Swift's static web to its own origin", async () => {
  await publish('AUTH_red', 'docs', { 'web-index': 'index.html' });
  const old = `${world.swift}/AUTH_red/docs/`;
  const [local, byPort] = [(await visit(old)).to, (await visit(byAddress(old))).to];
  expect(local).toBe(`http://docs.auth-red.swift.localhost:${new URL(old).port}/`);
  for (const url of [local, byPort, `${byPort}v1/AUTH_red/docs/index.html`]) {
    const { text, headers } = await visit(url, { origin: 'http://unrelated.example' });
    expect([text, headers['access-control-allow-origin']]).toEqual(['page of docs', undefined]);
  }
  expect((await visit(`${byPort}v1/AUTH_blue/shop/index.html`)).status).toBe(404);
  expect((await visit(old, { accept: '*/*' })).text).toBe('page of docs');
});
