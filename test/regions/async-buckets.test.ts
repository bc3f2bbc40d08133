/**
 * Asynchronous buckets between three regions that are 100 ms apart. Prints each figure.
 *
 * Sizes: PILEUS_TEST_OBJECTS (200000; a twentieth changes during the cut), PILEUS_TEST_MIB (1024),
 * PILEUS_TEST_SECONDS (60).
 */
// @covers replicator/regions/buckets objects/regions
// @alone
// @needs root namespaces procps vde2 awscli python3-swiftclient

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { inParallel } from '#common';
import { casesOf } from '#common/testing/cases';
import { until } from '#common/testing/until';
import { TestMachines } from '../support/machines/test-machines.ts';
import { joinSites, type Site, texts } from './bucket-sites.ts';
import { percentile, report, upTo } from './figures.ts';

const objects = Number(process.env.PILEUS_TEST_OBJECTS ?? casesOf({ usual: 20_000, all: 200_000 }));
const mebibytes = Number(process.env.PILEUS_TEST_MIB ?? casesOf({ usual: 256, all: 1024 }));
const seconds = Number(process.env.PILEUS_TEST_SECONDS ?? casesOf({ usual: 30, all: 60 }));
const mib = 2 ** 20;
const small = randomBytes(4096);

let machines: TestMachines;
let paris: Site;
let oslo: Site;
let rome: Site;

beforeAll(async () => {
  machines = await TestMachines.start('async-buckets', { regions: 3, disks: 0 });
  [paris, oslo, rome] = await joinSites(machines);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') report(`logs: ${machines.keepLogs()}`);
});
afterAll(() => machines?.remove());

test('PUT and GET succeed away from the home, and their costs are printed', async () => {
  const cpuMs = () => oslo.machine.usage().reduce((sum, one) => sum + one.cpuMs, 0);
  const count = 200 * seconds;
  const costOf = async (bucket: string) => {
    const fill = (prefix: string) =>
      inParallel(upTo(count), 8, (at) => oslo.ok('PUT', `/${bucket}/${prefix}${at}`, small));
    await fill('warm-');
    await oslo.wait();
    const beforeMs = cpuMs();
    await fill('');
    await oslo.wait();
    return (cpuMs() - beforeMs) / count;
  };
  await oslo.ok('PUT', '/local');
  const localMs = await costOf('local');
  await paris.create('speed', 'pair');
  const copiedMs = await costOf('speed');
  const times: number[] = [];
  for (const at of upTo(100)) {
    const beganMs = performance.now();
    await oslo.ok('PUT', `/speed/t${at}`, small);
    await oslo.ok('GET', `/speed/t${at}`);
    times.push(performance.now() - beganMs);
  }
  report(`PUT + GET away from the home: median ${percentile(times, 0.5).toFixed(1)} ms`);
  report(
    `processor time of a PUT: local ${localMs.toFixed(2)} ms, asynchronous with its shipping ${copiedMs.toFixed(2)} ms (${(copiedMs / localMs).toFixed(2)} times)`,
  );
});

test('lag at 100 PUTs a second', async () => {
  await paris.create('lag', 'pair');
  await paris.wait();
  const beganMs = performance.now();
  const lagOf = async (at: number) => {
    await sleep(Math.max(0, beganMs + at * 10 - performance.now()));
    await paris.ok('PUT', `/lag/${at}`, small);
    const acknowledgedMs = performance.now();
    // After 2 s, polls slow down so that they do not add to the lag.
    do await sleep(performance.now() - acknowledgedMs < 2_000 ? 200 : 2_000);
    while ((await oslo.ask('HEAD', `/lag/${at}`)).status === 404);
    return performance.now() - acknowledgedMs;
  };
  const lags = await Promise.all(upTo(100 * seconds).map(lagOf));
  report(
    `lag, in steps of 200 ms: median ${percentile(lags, 0.5).toFixed(0)} ms, p99 ${percentile(lags, 0.99).toFixed(0)} ms`,
  );
});

test('bytes cross each link once', async () => {
  await paris.create('bytes', 'all');
  const sent = () =>
    [
      [1, 2],
      [1, 3],
      [2, 3],
      [3, 2],
    ].map(([from = 0, to = 0]) => machines.sent(from, to).bytes);
  const before = sent();
  const body = randomBytes(16 * mib);
  for (const at of upTo(mebibytes / 16)) await paris.ok('PUT', `/bytes/${at}`, body);
  await paris.wait();
  const shares = sent().map((bytes, at) => (bytes - (before[at] ?? 0)) / (mebibytes * mib));
  report(
    `IP bytes for each byte stored, to the two peers and between them: ${shares.map((share) => share.toFixed(3)).join(', ')}`,
  );
  expect((await rome.ok('GET', '/bytes/0')).body.equals(body)).toBe(true);
  expect(Math.max(...shares)).toBeLessThanOrEqual(1.05);
  expect(Math.max(...shares.slice(2))).toBeLessThan(0.01);
});

test('a bandwidth limit is held', async () => {
  const limit = 2 * mib;
  await paris.create('limited', 'pair');
  await paris.machine.pileus(['region', 'set', 'oslo', '--bandwidth', '2MiB']);
  await paris.ok('PUT', '/limited/large', randomBytes(limit * (seconds + 10)));
  await sleep(4_000);
  const [before, beganMs] = [machines.sent(1, 2).bytes, performance.now()];
  await sleep(seconds * 1_000);
  const share =
    (machines.sent(1, 2).bytes - before) / (((performance.now() - beganMs) / 1_000) * limit);
  await paris.machine.pileus(['region', 'set', 'oslo', '--bandwidth', 'unlimited']);
  report(`IP bytes under a limit of 2 MiB/s: ${(100 * share).toFixed(1)} % of it`);
  expect(share).toBeLessThanOrEqual(1.1);
});

test('If-None-Match from all regions has one winner, and no locked version is removed', async () => {
  const sites = [paris, oslo, rome];
  await paris.create('decided', 'all', { 'x-amz-bucket-object-lock-enabled': 'true' });
  const rounds = upTo(2 * seconds);
  let locks = 0;
  await inParallel(rounds, 4, async (round) => {
    const path = `/decided/${round}`;
    // The home is 50 ms ahead of the others, so it starts later by turns.
    const late = (site: Site) => sleep(site === paris ? (round % 4) * 30 : 0);
    const race = (site: Site) =>
      late(site).then(() =>
        site.ask('PUT', path, site.name.repeat(round * 500 + 1), { 'if-none-match': '*' }),
      );
    const answers = await Promise.all(sites.map(race));
    expect(answers.map(({ status }) => status).sort()).toEqual([200, 412, 412]);
    const winner = answers.find(({ status }) => status === 200)?.headers;
    for (const site of sites) expect((await site.ok('GET', path)).headers.etag).toBe(winner?.etag);
    const version = `${path}?versionId=${winner?.['x-amz-version-id']}`;
    const [held, deleted] = await Promise.all([
      oslo.ask('PUT', `${version}&legal-hold`, '<LegalHold><Status>ON</Status></LegalHold>'),
      sleep((round % 5) * 150).then(() => rome.ask('DELETE', version)),
    ]);
    expect(['200 403', '404 204']).toContain(`${held.status} ${deleted.status}`);
    locks += Number(held.status === 200);
  });
  await paris.wait();
  for (const site of sites)
    expect(texts(await site.ok('GET', '/decided?versions'), 'VersionId')).toHaveLength(locks);
  report(
    `${rounds.length} races had one winner each; all ${locks} versions that were locked before their deletion remain`,
  );
});

test('after a cut, changes on both sides and killed shippers, the copies are equal', async () => {
  await paris.create('cut', 'pair');
  await inParallel(upTo(objects), 32, (at) => paris.ok('PUT', `/cut/${at}`, 'first'));
  await paris.wait();
  const expected = await oslo.list('cut');
  expect(expected.size).toBe(objects);
  machines.setLink(1, 2, 'down');
  const cutMs = Date.now();
  const change = async (site: Site, name: string, isDeletion: boolean) => {
    const { headers } = await (isDeletion
      ? site.ok('DELETE', `/cut/${name}`)
      : site.ok('PUT', `/cut/${name}`, site.name));
    if (isDeletion) expected.delete(name);
    else expected.set(name, headers.etag?.slice(1, -1) ?? '');
  };
  await inParallel(upTo(objects / 20), 16, async (at) => {
    const [one, other] = at % 2 === 0 ? [paris, oslo] : [oslo, paris];
    if (at % 5 === 0) await change(other, `${at * 20}`, at % 7 === 0).then(() => sleep(3));
    await change(one, `${at * 20}`, at % 3 === 0);
  });
  const changedMs = Date.now();
  expect((await oslo.ask('PUT', '/cut/new', 'x', { 'if-none-match': '*' })).status).toBe(503);
  await Promise.all([paris.crash(), oslo.crash()]);
  const sinceChangesS = (Date.now() - changedMs) / 1_000;
  const shownS = await paris.lagSeconds('oslo');
  report(`lag shown ${((Date.now() - cutMs) / 1_000).toFixed(0)} s after the cut: ${shownS} s`);
  expect(shownS).toBeGreaterThanOrEqual(sinceChangesS);
  machines.setLink(1, 2, 'up');
  const returnedMs = performance.now();
  await Promise.all([paris.wait(), oslo.wait()]);
  const tookS = (performance.now() - returnedMs) / 1_000;
  report(
    `${objects / 20} of ${objects} objects changed: equal ${tookS.toFixed(1)} s after the link returned`,
  );
  for (const site of [paris, oslo]) {
    const listed = await site.list('cut');
    expect([...listed].filter(([name, etag]) => expected.get(name) !== etag)).toEqual([]);
    expect(listed.size).toBe(expected.size);
  }
}, 1_800_000);

test('aws, swift and the operator use, extend, shrink and delete a bucket, and lose its home', async () => {
  const run = async (site: Site, script: string) => {
    const { s3, endpoints } = await site.machine.info();
    const env = {
      AWS_ACCESS_KEY_ID: s3.access_key,
      AWS_SECRET_ACCESS_KEY: s3.secret_key,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    const prelude = `cd ${machines.folder}; . ${site.machine.data}/openrc; aws() { command aws --region us-east-1 --endpoint-url ${endpoints.s3} "$@"; }`;
    return await site.machine.sh(`${prelude}\n${script}`, { env });
  };
  const stat = await run(
    paris,
    `head -c 9M /dev/urandom > file; swift post -H 'X-Storage-Policy: pair' by-swift
    aws s3 cp --sse AES256 file s3://by-swift/; swift stat by-swift`,
  );
  expect(stat).toContain('X-Storage-Policy: pair');
  const account = /Account: (\S+)/.exec(stat)?.[1] ?? '';
  const apply = (policy: string) =>
    oslo.machine.pileus(['policy', 'apply', policy, account, 'by-swift']);
  expect(await apply('all')).toContain('home paris, in paris, oslo, rome');
  await paris.wait();
  const [ours, theirs] = [
    await paris.ok('GET', '/by-swift/file'),
    await rome.ok('GET', '/by-swift/file'),
  ];
  expect(theirs.body.equals(ours.body)).toBe(true);
  expect(theirs.headers).toMatchObject({
    etag: ours.headers.etag,
    'x-amz-replication-status': 'REPLICA',
    'x-amz-server-side-encryption': 'AES256',
  });
  await until(
    () => paris.ok('HEAD', '/by-swift/file'),
    ({ headers }) => headers['x-amz-replication-status'] === 'COMPLETED',
    { timeoutMs: 20_000 },
  );
  await rome.ok(
    'PUT',
    '/by-swift?tagging',
    '<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>',
  );
  expect(texts(await oslo.ok('GET', '/by-swift?tagging'), 'Value')).toEqual(['v']);
  await apply('pair');
  await until(
    () => rome.ask('HEAD', '/by-swift'),
    ({ status }) => status === 404,
    { timeoutMs: 60_000 },
  );

  machines.setLink(1, 2, 'down');
  for (const site of [oslo, paris]) await site.ok('PUT', '/by-swift/both', site.name);
  machines.setLink(1, 2, 'up');
  await paris.wait();
  const [{ id }] = JSON.parse(
    await oslo.machine.pileus(['conflict', 'list', account, 'by-swift', '--json']),
  ).conflicts;
  await oslo.machine.pileus([
    'conflict',
    'restore',
    account,
    'by-swift',
    'both',
    '--id',
    id,
    '--as',
    'loser',
  ]);
  expect(String((await paris.ok('GET', '/by-swift/loser')).body)).toBe('oslo');
  for (const name of ['file', 'both', 'loser']) await oslo.ok('DELETE', `/by-swift/${name}`);
  await oslo.ok('DELETE', '/by-swift');
  for (const site of [paris, oslo]) expect((await site.ask('HEAD', '/by-swift')).status).toBe(404);

  await paris.create('orphan', 'all');
  machines.setLink(1, 2, 'down');
  await paris.ok('PUT', '/orphan/last', small);
  await until(
    () => rome.ask('HEAD', '/orphan/last'),
    ({ status }) => status === 200,
    { timeoutMs: 30_000 },
  );
  await paris.machine.powerOff();
  await oslo.machine.pileus(['region', 'remove', 'paris', '--lost']);
  const create = () => oslo.ask('PUT', '/orphan/last', 'again', { 'if-none-match': '*' });
  expect((await until(create, ({ status }) => status !== 503, { timeoutMs: 60_000 })).status).toBe(
    412,
  );
  expect(await rome.machine.pileus(['policy', 'show', account, 'orphan'])).toContain(
    'home oslo, in oslo, rome',
  );
});
