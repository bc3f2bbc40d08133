/** Members of 88e80482 are upgraded with all machines stopped. The tests run in order. */
// @covers membership/maintenance/upgrade
// @needs git

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { scratchFolder } from '../../support/cloud.ts';
import { RecordedBucket } from './recorded-bucket.ts';
import { RecordedVolume } from './recorded-volume.ts';
import { releasedProgram } from './released.ts';
import { ReleasedMember } from './released-member.ts';

const scratch = scratchFolder('upgrade-members');
const refusal = /runs release 0.3 or earlier.* Stop all machines/;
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

test('an upgraded member does not start beside the others, which keep serving', async () => {
  await c.release('down');
  await expect(c.pileus('up')).rejects.toThrow(refusal);
  await plain.writeRound(a, 'meanwhile');
});

test('a member that was left out is named, and serves nothing', async () => {
  await a.release('down');
  await b.release('down');
  await Promise.all([a.pileus('up'), c.pileus('up')]);
  await b.release('up');
  await until(async () => expect((await a.call('status')).problems.join()).toMatch(refusal));
  expect((await fetch(b.url('admin', '/health/serving'))).status).toBe(503);
});

test('when all are upgraded, each serves the old data, and takes writes and new users', async () => {
  await b.release('down');
  await b.pileus('up');
  await until(async () => {
    for (const member of members) expect((await member.call('status')).problems).toEqual([]);
  });
  await expectEachServesAll();
  await writeThroughEach('upgraded');
  await expectEachServesAll();
  const keys = await c.createUser('grace');
  for (const member of members)
    expect((await member.s3(keys, { method: 'HEAD', path: '/versioned' })).status).toBe(200);
  expect(await a.pileus('verify', '--deep')).toContain('no damage');
});
