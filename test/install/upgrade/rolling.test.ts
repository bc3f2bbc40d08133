/** A cluster of several machines that runs the first release becomes today's, machine after machine, while clients write. */
// @needs root git images

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataOf, readCluster } from '../../../cli/test-cluster/test-cluster.ts';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { type CloudInfo, launcher, runOk, scratchFolder } from '../../support/cloud.ts';
import { type ReleasedProgram, releasedProgram, runsRelease } from './released.ts';

const scratch = scratchFolder('rolling');
const folder = join(scratch, 'cluster');
const front = join(folder, 'front');
const patience = { timeoutMs: 800_000 };
const settings = `
image: { guest: false }
identity: { passwordCostLog2: 10 }
network: { backend: none }
compute: { hypervisor: fake }
`;
let program: ReleasedProgram;

beforeAll(async () => {
  program = await releasedProgram('196d9d5');
  const file = join(scratch, 'settings.yaml');
  fs.writeFileSync(file, settings);
  const size = ['--zones', '3', '--nodes', '1', '--part-power', '6', '--settings', file];
  await program.json(['cluster', 'up', folder, ...size], patience);
});
afterAll(async () => {
  if (fs.existsSync(join(folder, 'cluster.json')))
    await runOk(launcher, ['cluster', 'down', folder]);
  fs.rmSync(scratch, { recursive: true, force: true });
});

async function sessionOf({ admin, endpoints }: CloudInfo): Promise<{ url: string; token: string }> {
  const user = `${admin.project}:${admin.username}`;
  const headers = { 'x-auth-user': user, 'x-auth-key': admin.password };
  const answer = await fetch(endpoints.swift_auth_v1, { headers });
  const [url, token] = ['x-storage-url', 'x-auth-token'].map((name) => answer.headers.get(name));
  return { url: url ?? '', token: token ?? '' };
}

/** Of each machine, whether the first release runs on it. */
const areReleased = (): boolean[] =>
  readCluster(folder).machines.map((machine) => runsRelease(dataOf(folder, machine)));

test('clients write on meanwhile, and nothing is lost', async () => {
  expect(areReleased()).toEqual([true, true, true, true]);
  const before = await sessionOf((await program.json(['up', '--data', front])) as CloudInfo);
  const headers = { 'x-auth-token': before.token };
  expect((await fetch(`${before.url}/load`, { method: 'PUT', headers })).status).toBe(201);

  const load = new ObjectLoad('load', 7, true);
  const ended = new AbortController();
  // It ends with the front, whose turn is last.
  const running = load.run(before, 3, ended.signal);
  try {
    await until(() => load.acknowledged > 50);
    await runOk(launcher, ['cluster', 'restart', folder], patience);
  } finally {
    ended.abort();
  }
  await running;
  process.stdout.write(`${load.acknowledged} writes, ${load.refused} refused\n`);
  expect(areReleased()).toEqual([false, false, false, false]);

  const info = await runOk(launcher, ['up', '--json', '--data', front]);
  const after = await sessionOf(JSON.parse(info) as CloudInfo);
  expect(await load.check(after)).toEqual([]);
});
