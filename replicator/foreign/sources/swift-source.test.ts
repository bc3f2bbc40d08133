import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, systemClock, VirtualClock } from '#common';
import { createObjectService, type ImportHost } from '#objects';
import { ActiveImport, reconcileKey, sourceKeys } from '#objects/for-replicator';
import { objectSettings } from '#objects/settings';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { changeConfig, withConfig } from '../import/import-config.ts';
import { SourceHttp } from './source-http.ts';
import { SwiftSession } from './swift-session.ts';
import { SwiftSource } from './swift-source.ts';

const [account, time] = ['AUTH_a', '2020-01-01T00:00:00'];
const kinds = ['dlo', 'slo', 'symlink'];

/** A Swift whose container `films` has one reference of each kind to the only object in `parts`. */
async function serve(part: { name: string; body: string; isListed: boolean }) {
  const server = createServer(({ url = '' }, response) => {
    const { pathname, searchParams: query } = new URL(url, 'http://old');
    const [container, name] = pathname.split('/').slice(3);
    const send = (body: string, headers = {}) => {
      const own = { etag: hash('md5', body), 'content-length': body.length, 'last-modified': time };
      response.writeHead(200, { ...own, 'x-auth-token': 'token', ...headers }).end(body);
    };
    const entry = { hash: hash('md5', part.body), bytes: part.body.length, last_modified: time };
    const list = (names: string[]) => JSON.stringify(names.map((one) => ({ ...entry, name: one })));
    const [path, isRaw] = [`parts/${part.name}`, query.has('multipart-manifest')];
    const names = container === 'films' ? kinds : part.isListed ? [part.name] : [];
    if (name === undefined) send(list(query.has('marker') ? [] : names));
    else if (name === 'slo')
      send(isRaw ? list([`/${path}`]) : part.body, { 'x-static-large-object': 'true' });
    else if (name === 'dlo') send(isRaw ? '' : part.body, { 'x-object-manifest': 'parts/' });
    else if (name === 'symlink' && query.has('symlink'))
      send('', { 'x-symlink-target': path, 'x-symlink-target-etag': entry.hash });
    else send(part.body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = { authUrl: `${url}/auth`, storageUrl: `${url}/v1/a` };
  return new SourceHttp({ name: 'old', settings, clock: systemClock, random: seededRandom(1) });
}

test.each([
  ['unchanged', 'completed', {}, kinds],
  ['no longer listed', 'completed', { isListed: false }, kinds],
  ['written here', 'completed', {}, kinds],
  ['deleted here', 'completed', {}, kinds],
  ['new', 'active', { name: '2' }, kinds],
  ['new', 'completed', { name: '2' }, ['one', 'one', 'one']],
  ['replaced', 'completed', { body: 'two' }, ['two', 'two', 'two']],
])('references to a segment that is %s, whose import is %s', async (how, state, change, copies) => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const part = { name: '1', body: 'one', isListed: true };
  const http = await serve(part);
  const session = new SwiftSession(http);
  const host: ImportHost = {
    open: (request) => new SwiftSource(http, session, request),
    defaultEncryption: () => undefined,
    scheduleExpiry: async () => undefined,
  };
  const service = createObjectService({
    ...{ ...createMemoryCluster(random, clock), clock, random, log: silentLogger },
    settings: { ...defaultsOf(objectSettings), containerCacheMs: 0 },
    importHost: async () => host,
  });
  onTestFinished(() => service.close());
  const { containers, objects, internals } = service;
  const parts = { context: internals.context, host };
  const copy = async (name: string) => {
    const config = { id: name, source: 'old', bucket: name, state: 'active' } as const;
    const options = { hasVersions: false, bytesPerSecond: 0, follows: false };
    const system = withConfig({}, { ...config, ...options });
    const { container } = await containers.create({ account, name, system });
    const active = new ActiveImport(parts, container);
    for await (const keys of sourceKeys(active, {
      prefix: '',
      delimiter: '',
      marker: '',
      limit: 9,
    }))
      for (const key of keys) if (key.prefix === undefined) await reconcileKey(active, key, {});
    return container;
  };
  const segment = { container: await copy('parts'), name: '1' };
  if (how === 'written here') await objects.put({ ...segment, body: Buffer.from('own') });
  if (state === 'completed')
    await changeConfig(containers, segment.container, (config) => ({
      ...config,
      state: 'completed',
    }));
  if (how === 'deleted here')
    await objects.delete({ ...segment, container: await containers.open(account, 'parts') }, {});
  Object.assign(part, change);
  const container = await copy('films');
  const found: string[] = [];
  for (const name of kinds) {
    const { info, read } = await objects.get({ container, name }, {});
    found.push(info.kind === 'plain' ? await text(read(0, info.size)) : info.kind);
  }
  expect(found).toEqual(copies);
});
