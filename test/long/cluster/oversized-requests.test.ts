/**
 * Sends oversized requests to a real cloud, and prints their duration and their effect on another
 * project's latency.
 */
// @covers cloud/metering cloud/orchestration/template
// @alone
// @needs servers

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { oversizedMeasures, storedCounters } from '../../../cloud/metering/testing/oversized.ts';
import { ordinaryQueries, randomQuery } from '../../../cloud/metering/testing/random-queries.ts';
import { oversizedRequests } from '../../../cloud/orchestration/testing/oversized.ts';
import {
  ordinaryTemplates,
  randomTemplate,
} from '../../../cloud/orchestration/testing/random-templates.ts';
import { seedsOf } from '../../../common/testing/cases.ts';
import { launcher, runOk, TestCloud } from '../../support/cloud.ts';
import { type Effects, Neighbour } from './oversized/neighbour.ts';
import {
  type OversizedCall,
  openProjectUser,
  type ProjectUser,
  toMetering,
} from './oversized/project-user.ts';

const limits = { peakMib: 1_024, growth: 12 };

let cloud: TestCloud;
let member: ProjectUser;
let neighbour: Neighbour;
let alone: Effects;
const lines: string[] = [];

beforeAll(async () => {
  await runOk(launcher, ['--help'], { env: { PILEUS_BUNDLE: 'now' } });
  cloud = await TestCloud.start('oversized');
  [member, neighbour] = [await openProjectUser(cloud), await Neighbour.open(cloud)];
  // The first requests compile code.
  await neighbour.beside(() => sleep(1_000));
  alone = await neighbour.beside(() => sleep(2_000));
  console.log(
    `Alone: ${alone.peakMib.toFixed(0)} MiB, GET ${alone.getMs.toFixed(0)} ms, flush ${alone.flushMs.toFixed(0)} ms at most`,
  );
});
afterEach(() => console.log(lines.splice(0).join('\n')));
afterAll(async () => {
  neighbour.close();
  await cloud.remove();
});

const print = (name: string, ...cells: readonly (string | number)[]) =>
  lines.push(name.padEnd(26) + cells.map((cell) => String(cell).padStart(11)).join(''));
const printHead = () => print('input', 'status', 'seconds', 'peak MiB', 'GET +ms', 'flush +ms');

async function prepare(requests: readonly OversizedCall[]): Promise<void> {
  for (const one of requests) expect((await member.send(one)).status).toBeLessThan(300);
}

async function measured(request: OversizedCall) {
  const { result, ...effects } = await neighbour.beside(async () => {
    const startedMs = performance.now();
    const { status } = await member.send(request);
    return { status, seconds: (performance.now() - startedMs) / 1_000 };
  });
  return { ...result, ...effects };
}

async function check(
  name: string,
  request: OversizedCall,
  statuses: readonly number[],
): Promise<void> {
  const { status, seconds, peakMib, getMs, flushMs } = await measured(request);
  const added = [getMs - alone.getMs, flushMs - alone.flushMs].map((ms) =>
    Math.max(0, Math.round(ms)),
  );
  print(name, status, seconds.toFixed(2), peakMib.toFixed(0), ...added);
  expect.soft(statuses, `${name}: status`).toContain(status);
  expect.soft(peakMib, `${name}: MiB`).toBeLessThanOrEqual(limits.peakMib);
}

const prepared = new Set<unknown>([undefined]);

async function prepareMeasures(
  before: typeof storedCounters | (() => readonly OversizedCall[]) | undefined,
) {
  if (!prepared.has(before)) await prepare(before?.().map(toMetering) ?? []);
  prepared.add(before);
}

test('oversized queries, writes, reports and access rules stay within their limits', async () => {
  printHead();
  for (const [name, { before, request, refusal }] of Object.entries(oversizedMeasures)) {
    await prepareMeasures(before);
    await check(name, toMetering(request()), [refusal === undefined ? 200 : 400]);
  }
  const report = '/rating/v1/report/total?begin=0001-01-01T00:00:00Z';
  await check('long-report', { method: 'GET', path: report }, [200]);
  await check('access-rules', await member.pastAccessRules(), [401]);
});

test('oversized templates stay within their limits', async () => {
  printHead();
  for (const [name, { before, request, refusal }] of Object.entries(oversizedRequests)) {
    await prepare(before?.().map(member.toStacks) ?? []);
    await check(name, member.toStacks(request()), [refusal === undefined ? 200 : 400]);
  }
});

test('random queries and templates stay within their limits', async () => {
  printHead();
  await prepareMeasures(storedCounters);
  for (const seed of seedsOf({ usual: 20, all: 200 })) {
    await check(`query, seed ${seed}`, toMetering(randomQuery(seed)), [200, 400]);
    await check(`template, seed ${seed}`, member.toStacks(randomTemplate(seed)), [200, 400]);
  }
});

test('ten times the usual size costs at most twelve times the memory', async () => {
  print('input', 'usual ms', '10 times', 'usual MiB', '10 times');
  const costOf = async (request: OversizedCall) => {
    const runs = [];
    for (let run = 0; run < 5; run++) runs.push(await measured(request));
    expect(runs.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
    const [, , median = 0] = runs.map(({ seconds }) => seconds * 1_000).sort((a, b) => a - b);
    return { ms: median, mib: Math.max(...runs.map(({ peakMib }) => peakMib)) };
  };
  const compare = async (name: string, make: (factor: number) => Promise<OversizedCall>) => {
    const [usual, large] = [await costOf(await make(1)), await costOf(await make(10))];
    print(name, ...[usual.ms, large.ms, usual.mib, large.mib].map(Math.round));
    expect.soft(large.mib / usual.mib, `${name}: memory`).toBeLessThanOrEqual(limits.growth);
  };
  for (const [name, make] of Object.entries(ordinaryTemplates))
    await compare(name, async (factor) => member.toStacks(make(factor)));
  for (const [name, make] of Object.entries(ordinaryQueries))
    await compare(name, async (factor) => {
      const { before, request } = make(factor);
      await prepare(before.map(toMetering));
      return toMetering(request);
    });
});
