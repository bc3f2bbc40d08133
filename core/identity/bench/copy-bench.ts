/**
 * Measures the processor time of the identity copy on SQLite, for USERS users with an S3 key.
 *
 *     node --expose-gc core/identity/bench/copy-bench.ts [USERS]
 */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger, systemClock, systemDisk, systemRandom } from '#common';
import { IdentityFollower } from '../follower.ts';
import { startTestCloud, type TestCloud } from '../testing/cloud.ts';

const users = Number(process.argv[2] ?? 10_000);
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-copy-bench-'));
const path = join(folder, 'identity.copy');
const settings = { passwordCostLog2: 4 };
const keys: string[] = [];

async function timed(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

async function changeMs({ identity }: TestCloud): Promise<string> {
  const all: number[] = [];
  for (let at = 0; at < 201; at++) all.push(await timed(() => identity.createS3Key('u0', 'u0')));
  return `${all.sort((a, b) => a - b)[100]?.toFixed(2)} ms`;
}

function heapBytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}

let cloud = await startTestCloud({ folder, settings });
for (let at = 0; at < users; at++) {
  const name = `u${at}`;
  const created = await cloud.identity.createUser({
    project: name,
    name,
    password: name,
    s3: true,
  });
  keys.push(created.s3?.accessKey ?? '');
}
console.log(`a change without a copy: ${await changeMs(cloud)}`);
await cloud.close();

const newFollower = () =>
  new IdentityFollower({
    disk: systemDisk,
    path,
    sealingKeyPath: join(folder, 'sealing.key'),
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    verifiedMax: 10_000,
    isShared: false,
    source: cloud.identity.source,
  });
const follower = newFollower();
const copy = { disk: systemDisk, path, changed: () => follower.changed() };
cloud = await startTestCloud({ folder, settings, copy });
console.log(`the file: ${fs.statSync(path).size} bytes`);
console.log(`a change with the copy: ${await changeMs(cloud)}`);
const compareMs = await timed(() => cloud.identity.source.publishIdentity('repair'));
console.log(`comparing it with the database at a start: ${compareMs.toFixed(0)} ms`);

const before = heapBytes();
const second = newFollower();
console.log(`loading it: ${(await timed(() => second.changed())).toFixed(0)} ms`);
console.log(`in memory: ${((heapBytes() - before) / 1e6).toFixed(1)} MB`);
for (const [name, identity] of Object.entries({ copy: second, database: cloud.identity })) {
  const allMs = await timed(async () => {
    for (const key of keys) await identity.s3Secret(key);
  });
  console.log(`first use of a key, from the ${name}: ${((1000 * allMs) / users).toFixed(0)} µs`);
}
const checksMs = await timed(() => {
  for (let at = 0; at < 1e6; at++) second.isCurrent();
});
console.log(`checking the lease: ${checksMs.toFixed(0)} ns`);

await Promise.all([follower.close(), second.close(), cloud.close()]);
fs.rmSync(folder, { recursive: true });
