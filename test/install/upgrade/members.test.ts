/** Upgrades three members of 88e80482 one by one while a client writes. The tests run in order. */
// @needs git

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { scratchFolder } from '../../support/cloud.ts';
import { RecordedBucket } from './recorded-bucket.ts';
import { RecordedVolume } from './recorded-volume.ts';
import { releasedProgram } from './released.ts';
import { ReleasedMember } from './released-member.ts';

const scratch = scratchFolder('upgrade-members');
const members: ReleasedMember[] = [];
let a: ReleasedMember;
let b: ReleasedMember;
let c: ReleasedMember;
let plain: RecordedBucket;
let versioned: RecordedBucket;
let volume: RecordedVolume;

beforeAll(async () => {
  const program = await releasedProgram('88e80482');
  const create = (name: string) => ReleasedMember.create(program, join(scratch, name));
  [a, b, c] = [await create('a'), await create('b'), await create('c')];
  members.push(a, b, c);
  const { s3 } = await a.startRelease();
  const { token } = await a.json<{ token: string }>('invite');
  await Promise.all([b.joinWithRelease(token, 'b'), c.joinWithRelease(token, 'c')]);

  plain = new RecordedBucket('plain', s3);
  await plain.create(a, { versioned: false });
  versioned = new RecordedBucket('versioned', await b.createUser('ada'));
  await versioned.create(b, { versioned: true });
  const disk = ['--name', 'disk', '--size', '4MiB', '--encrypt', '--durability', 'replicated'];
  volume = new RecordedVolume((await a.json<{ id: string }>('volume', 'create', ...disk)).id);
  await writeThroughEach('released');
});

afterAll(async () => {
  await Promise.all(members.map((member) => member.kill()));
  fs.rmSync(scratch, { recursive: true, force: true });
});

async function writeThroughEach(round: string): Promise<void> {
  for (const [at, member] of members.entries()) {
    for (const bucket of [plain, versioned]) await bucket.writeRound(member, `${round}-${at}`);
    await volume.write(member);
  }
}

async function expectEachServesAll(): Promise<void> {
  for (const member of members) {
    expect(await plain.findWrong(member)).toEqual([]);
    expect(await versioned.findWrong(member)).toEqual([]);
    expect(await volume.isIntact(member)).toBe(true);
  }
}

const untilHealthy = () =>
  until(async () => {
    for (const member of members) expect((await member.call('status')).problems).toEqual([]);
  });

/** Like a client behind a load balancer, it tries each member once. */
async function putAtAnyMember(key: string, first: number): Promise<void> {
  const errors: unknown[] = [];
  for (const member of [...members.slice(first), ...members.slice(0, first)]) {
    try {
      return await plain.put(member, key, 20_000);
    } catch (error) {
      errors.push(error);
    }
  }
  throw new AggregateError(errors, `No member accepted ${key}`);
}

async function whileWriting(round: string, work: () => Promise<unknown>): Promise<void> {
  let isWorking = true;
  const write = async () => {
    for (let count = 0; isWorking; count++, await sleep(250))
      await putAtAnyMember(`${round}-load-${count}`, count % members.length);
  };
  await Promise.all([
    write(),
    work().finally(() => {
      isWorking = false;
    }),
  ]);
}

test('an upgraded member and two members of the release serve the same data', async () => {
  await whileWriting('first', async () => {
    await c.release('down');
    await c.pileus('up');
    await untilHealthy();
  });
  expect(members.map((member) => member.runsRelease)).toEqual([true, true, false]);
  await expectEachServesAll();
  await writeThroughEach('mixed');
  await expectEachServesAll();
});

test('a rolling restart, which the release directs, upgrades the others', async () => {
  await whileWriting('others', () => b.pileus('restart'));
  expect(members.map((member) => member.runsRelease)).toEqual([false, false, false]);
  await untilHealthy();
  await expectEachServesAll();
});

test('the upgraded cluster takes writes and new users on every member', async () => {
  await writeThroughEach('upgraded');
  await expectEachServesAll();
  const keys = await c.createUser('grace');
  for (const member of members)
    expect((await member.s3(keys, { method: 'HEAD', path: '/versioned' })).status).toBe(200);
});
