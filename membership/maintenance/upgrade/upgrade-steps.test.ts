import { expect, test } from 'vitest';
import type { VerificationStatus } from '#replicator/verify/index';
import type { UpgradeEntry } from '../../record/planned-work.ts';
import { lostDataProblems } from '../../status/lost-data.ts';
import { planUpgrade, runStep, type UpgradeCluster } from './upgrade-steps.ts';

const request = { attempt: '1', target: 'new', release: null, allowDowntime: false, timeoutS: 1 };

const verifiedWith = (lost: number | null): VerificationStatus => ({
  state: 'current',
  completedAt: null,
  lost,
  unavailable: 0,
  isLossUnchecked: false,
  findings: [],
});

class ModelCluster implements UpgradeCluster {
  controller = 'a';
  version = '1.0.0';
  members = ['a', 'b', 'c'];
  down: string[] = [];
  upgraded: string[] = [];
  problems: string[] = [];
  lost: number | null = null;
  needed: string[] = [];
  failsOn = '';
  readonly events: string[] = [];

  async status() {
    const machines = this.members.map((name) => ({
      name,
      state: this.isDown(name) ? 'down' : 'up',
    }));
    const verification = verifiedWith(this.lost);
    return { healthy: this.problems.length === 0, problems: this.problems, machines, verification };
  }

  isDown(name: string) {
    return this.down.includes(name);
  }

  async runs(name: string) {
    return this.upgraded.includes(name);
  }

  async whyNeeded() {
    return this.needed;
  }

  async handOver(name: string) {
    if (name !== this.controller) return [];
    this.controller = 'b';
    this.events.push('switchover');
    return ['moving'];
  }

  agent(name: string) {
    return {
      install: async () => ({ isDone: true, ...(name === this.failsOn && { failure: 'full' }) }),
      launch: async () => String(this.events.filter((one) => one === name).length),
      restart: async () => void this.events.push(name),
    };
  }

  /** Each step runs twice, as after a controller that died before it stored the outcome. */
  async run(start: UpgradeEntry, passes = 50): Promise<UpgradeEntry> {
    let entry = start;
    for (let pass = 0; pass < passes && entry.state === 'running'; pass++) {
      await runStep(entry, this);
      const outcome = await runStep(entry, this);
      if ('next' in outcome) entry = outcome.next;
    }
    return entry;
  }
}

async function begin(state: Partial<ModelCluster> = {}) {
  const cluster: ModelCluster = Object.assign(new ModelCluster(), state);
  return { cluster, entry: await planUpgrade(request, undefined, cluster) };
}

test('each member restarts once, and the controller last, after a switchover', async () => {
  const { cluster, entry } = await begin();
  expect(await cluster.run(entry)).toMatchObject({ state: 'done', done: ['b', 'c', 'a'] });
  expect(cluster.events).toEqual(['b', 'c', 'switchover', 'a']);
});

test('a member that became necessary during its installation is not restarted', async () => {
  const { cluster, entry } = await begin();
  const installed = await cluster.run(entry, 4);
  cluster.needed = ['c is down'];
  expect(await cluster.run(installed)).toMatchObject({ step: 'restart', done: [] });
  expect(cluster.events).toEqual([]);
});

test('a new problem holds back the next member, and an old one does not', async () => {
  const { cluster, entry } = await begin({ problems: ['d1 holds 3 corrupt records'] });
  cluster.problems = ['d1 holds 12 corrupt records', 'd2 holds 3 corrupt records'];
  const held = await cluster.run(entry);
  expect(cluster.events).toEqual(['b']);
  cluster.problems.pop();
  expect((await cluster.run(held)).state).toBe('done');
});

test.each([
  [null, 'done'],
  [0, 'running'],
])('with %s known losses at its start, an upgrade that finds one is %s', async (lost, state) => {
  const { cluster, entry } = await begin({ lost });
  cluster.problems = lostDataProblems(verifiedWith(1), 0);
  expect((await cluster.run(entry)).state).toBe(state);
});

test('a failed upgrade continues at its member; another target starts over there', async () => {
  const { cluster, entry } = await begin({ failsOn: 'c' });
  const failed = await cluster.run(entry);
  expect(failed).toMatchObject({ state: 'failed', failure: 'full', done: ['b'] });
  expect((await planUpgrade(request, failed, cluster)).remaining).toEqual(['c', 'a']);
  const other = { ...request, target: 'newer' };
  expect((await planUpgrade(other, failed, cluster)).remaining).toEqual(['c', 'a', 'b']);
});

test('with downtime allowed, the first of two members restarts as the controller', async () => {
  const { cluster, entry } = await begin({ members: ['a', 'b'], needed: ['no majority'] });
  await cluster.run({ ...entry, allowDowntime: true });
  expect(cluster.events).toEqual(['b', 'a']);
});

const release = { kind: 'git', id: 'abc' } as const;

test('members that run the release are skipped, and a controller among them keeps its role', async () => {
  const { cluster, entry } = await begin({ upgraded: ['a', 'c'] });
  expect(await cluster.run({ ...entry, release })).toMatchObject({ done: ['a', 'b', 'c'] });
  expect(cluster.events).toEqual(['b']);
});

test('a member that becomes the controller in its turn waits until the others are done', async () => {
  const { cluster, entry } = await begin({ controller: 'c' });
  const due = await cluster.run(entry, 1);
  expect(due).toMatchObject({ step: 'handover', remaining: ['a', 'b', 'c'] });
  cluster.controller = 'a';
  await cluster.run(due);
  expect(cluster.events).toEqual(['b', 'c', 'switchover', 'a']);
});

test('a repeated command accepts the problem that stopped the upgrade', async () => {
  const { cluster, entry } = await begin();
  cluster.problems = ['a receiver is down'];
  const failed = { ...(await cluster.run(entry)), state: 'failed' } as const;
  expect((await cluster.run(await planUpgrade(request, failed, cluster))).state).toBe('done');
});

test('a controller of another release does not take its own wording for a new problem', async () => {
  const { cluster, entry } = await begin({ problems: ['d1 is bad'] });
  Object.assign(cluster, { version: '1.1.0', problems: ['device d1 has failed'] });
  expect((await cluster.run(entry)).state).toBe('done');
});

test('a member that is down is waited for, or left out if downtime is allowed', async () => {
  const { cluster, entry } = await begin({ down: ['c'] });
  const waiting = await cluster.run(entry);
  expect(await runStep(waiting, cluster)).toEqual({ pending: ['c is down'] });
  const ended = await cluster.run({ ...waiting, allowDowntime: true });
  expect(ended).toMatchObject({ state: 'done', done: ['b', 'a'] });
});

test('a member that has not returned from its restart is not left out', async () => {
  const { cluster, entry } = await begin();
  const restarted = await cluster.run(entry, 5);
  cluster.down = ['b'];
  const failed = { ...restarted, state: 'failed' } as const;
  await cluster.run(await planUpgrade({ ...request, allowDowntime: true }, failed, cluster));
  expect(cluster.events).toEqual(['b']);
});
