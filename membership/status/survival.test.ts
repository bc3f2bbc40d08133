/**
 * Random operator changes on random layouts. The model knows where each disk really is, and counts
 * the replicas and fragments of every partition itself.
 */
// @slow
import { expect, test } from 'vitest';
import { Failure, isFailure, type Random, seededRandom, systemClock } from '#common';
import { seedsOf } from '#common/testing/cases';
import { withCode } from '#common/testing/failures';
import { type Code, fragmentPlacementOfRing } from '#quorum';
import { buildClusterRing, nextWave, parseRingSpec, Ring, removedMark } from '#ring';
import type { RingChangeRequest } from '../call-types.ts';
import { ringCalls } from '../disks/ring-calls.ts';
import type { ChangeFile } from '../folder/change-file.ts';
import type { MemberEntry } from '../record/cluster-record.ts';
import { formRing } from '../record/form-ring.ts';
import { drivesOf } from '../ring/hardware.ts';
import { isMisplaced, withNodeAddresses } from '../ring/node-addresses.ts';
import { RingChange } from '../ring/ring-change.ts';
import { chooseCode, judgeCode } from './code-choice.ts';
import { deviceStatuses } from './device-status.ts';
import { forecastCode } from './forecasts.ts';
import { storageStateOf } from './machine-status.ts';
import { resilienceOf } from './resilience.ts';
import { disksIn } from './shared-drives.ts';
import { judgeChange } from './survival.ts';

const partPower = 4;
const partitions = Array.from({ length: 2 ** partPower }, (_, at) => at);
const kinds = ['region', 'zone', 'machine', 'disk', 'device'] as const;
type Kind = (typeof kinds)[number];

class Cluster {
  members: MemberEntry[] = [];
  readonly codes: Code[] = [];
  readonly down = new Set<number>();
  readonly silent = new Set<number>();
  ring: Ring;
  private readonly drives: number[] = [];
  private readonly random: Random;
  private readonly spread: { regions: number; zones: number };

  constructor(random: Random) {
    this.random = random;
    this.spread = { regions: this.pick([1, 1, 2, 3, 3]), zones: this.pick([2, 3, 4, 9]) };
    const devices = [{ id: 0, zone: 1, ip: 'm', port: 1, device: 'd1', weight: 1 }];
    this.ring = buildClusterRing(parseRingSpec({ part_power: partPower, replicas: 1, devices }));
    const members = Array.from({ length: 3 + random.below(4) }, () => this.newMember());
    this.adopt(members, this.form(members) ?? this.ring);
  }

  pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)] as T;
  }

  newMember(): MemberEntry {
    const { random, drives, spread } = this;
    const name = `m${drives.length}`;
    const devices = Array.from({ length: 1 + random.below(4) }, (_, at) => {
      // Some devices are partitions of the drive before.
      const isShared = at > 0 && random.below(4) === 0;
      const id = drives.push(isShared ? (drives.at(-1) ?? 0) : drives.length) - 1;
      return { id, sizeBytes: this.pick([1, 1, 2, 8]) * 2 ** 40 };
    });
    const place = { region: random.below(spread.regions), zone: random.below(spread.zones) };
    const names = { name, id: name, processName: name, host: name };
    return { ...names, ...place, portBase: 1, state: 'active', devices, isPlaced: false };
  }

  get nodes() {
    return this.members.map(({ name, host, region, zone, devices }) => {
      return { name, host, port: 1, region, zone, devices: devices.map(({ id }) => id) };
    });
  }

  get parts() {
    const { ring, nodes, codes } = this;
    const serviceOf = (id: number) => ({
      status: async () => {
        if (this.silent.has(id)) throw new Failure('unreachable', 'node-unreachable', 'No answer');
        const path = `/dev/sd${this.drives[id]}`;
        const disk = { health: 'healthy', blockDevice: `${path}p${id}`, drives: [{ path }] };
        return { state: this.down.has(id) ? 'failed' : 'ok', usedBytes: 0, freeBytes: 1e12, disk };
      },
    });
    const membership = {
      clock: systemClock,
      map: { ring, nodes, members: nodes },
      view: ring,
      devices: new Map(ring.devices.flatMap((one) => (one ? [[one.id, serviceOf(one.id)]] : []))),
      nodeOf: (id: number) => nodes.find(({ devices }) => devices.includes(id)),
    };
    const replicator = {
      status: () => ({ catchingUp: [], movesWaitFor: [], fragments: { codes } }),
      storedCodes: async () => codes,
      learnCodes: async () => undefined,
      measure: async () => new Map(),
    };
    const change = { finalRing: () => ring, begin: (target: Ring) => (this.ring = target) };
    const limits = { partitionsMax: 0, bytesPerSecond: 1 };
    const parts = { membership, replicator, change, policies: [], ...limits };
    return parts as unknown as Parameters<typeof ringCalls>[0];
  }

  async status(): Promise<Kind | null> {
    const { parts, codes } = this;
    const [{ membership }, lines] = [parts, await deviceStatuses(parts)];
    const storage = storageStateOf({ membership, devices: lines, codes });
    return resilienceOf(storage, { map: membership.map, lines }).survives;
  }

  async sites() {
    return { nodes: this.nodes, disks: disksIn(await deviceStatuses(this.parts)) };
  }

  form(members: MemberEntry[], options: Partial<Parameters<typeof formRing>[0]> = {}) {
    const { ring, codes } = this;
    const isTooNarrow = (devices: number) => codes.some(({ k, m }) => k + m > devices);
    const usual = { leaving: new Set<number>(), portOf: () => 1, isTooNarrow };
    return formRing({ ring, goal: ring, members, ...usual, ...options });
  }

  adopt(members: MemberEntry[], ring: Ring): void {
    this.ring = ring;
    this.members = members.map((member) => {
      const devices = member.devices.filter(({ id }) => ring.devices[id] !== undefined);
      return { ...member, devices, isPlaced: true };
    });
  }

  /** The model: whether a majority of replicas and k fragments outlive any one such domain. */
  survives(kind: Kind): boolean {
    const places = this.members.flatMap(({ name, region, zone, devices }) =>
      devices.map(({ id }) => {
        const disk = `${name} ${this.drives[id]}`;
        return { region, zone: `${region} ${zone}`, machine: name, disk, device: id };
      }),
    );
    const stripes = this.codes.flatMap(({ k, m }) => {
      const { primariesOf } = fragmentPlacementOfRing(this.ring)(k + m);
      return partitions.map((at) => ({ k, owners: primariesOf(at * 2 ** (32 - partPower)) }));
    });
    return [...Map.groupBy(places, (place) => place[kind]).values()].every((lost) => {
      const left = (ids: readonly number[]) =>
        ids.filter((id) => !this.down.has(id) && !lost.some(({ device }) => device === id)).length;
      const hasQuorum = (at: number) =>
        2 * left(this.ring.rows.map((row) => row[at] ?? -1)) > this.ring.rows.length;
      return partitions.every(hasQuorum) && stripes.every(({ k, owners }) => left(owners) >= k);
    });
  }
}

type Change = (cluster: Cluster, force: boolean) => Promise<unknown>;

const someDevice = (cluster: Cluster) =>
  cluster.pick(cluster.ring.devices.flatMap((one) => one?.device ?? []));

const applying =
  (requestOf: (cluster: Cluster) => Partial<RingChangeRequest>): Change =>
  async (cluster, force) => {
    const request = { weights: {}, remove: [], force, ...requestOf(cluster) };
    await ringCalls(cluster.parts)['ring-apply'](request, () => {});
    cluster.adopt(cluster.members, cluster.ring);
  };

async function changeMembers(cluster: Cluster, members: MemberEntry[], force: boolean) {
  const { ring: before, codes } = cluster;
  const sites = await cluster.sites();
  const gone = cluster.members.filter((one) => !members.includes(one));
  const leaving = new Set(gone.flatMap(({ devices }) => devices.map(({ id }) => id)));
  const after = cluster.form(members, { leaving, driveOf: drivesOf(sites.disks) });
  if (after) cluster.adopt(members, judgeChange({ before, after, sites, codes }).approve(force));
}

const changes: Record<string, Change> = {
  'remove a disk': applying((cluster) => ({ remove: [someDevice(cluster)] })),
  'retire a disk': applying((cluster) => ({ retire: [someDevice(cluster)] })),
  reweigh: applying((one) => ({ weights: { [someDevice(one)]: one.pick([0, 1, 1e3, 1e6]) } })),
  'set replicas': applying((cluster) => ({ replicas: cluster.pick([2, 3, 4, 5]) })),
  'remove a member': (cluster, force) => {
    const gone = cluster.pick(cluster.members);
    const rest = cluster.members.filter((one) => one !== gone);
    return changeMembers(cluster, rest, force);
  },
  'use a code': async (cluster, force) => {
    const hardware = { ring: cluster.ring, sites: await cluster.sites() };
    const named = cluster.pick([undefined, { k: 2, m: 1 }, { k: 4, m: 2 }, { k: 6, m: 2 }]);
    const { code, lowers } = named ? judgeCode(hardware, named) : chooseCode(hardware);
    if (force || lowers === undefined) cluster.codes.push(code);
  },
  join: (cluster, force) =>
    changeMembers(cluster, [...cluster.members, cluster.newMember()], force),
};

/** Two members exchange all their disks. `status` must be right before the ring has followed. */
async function swapDisks(cluster: Cluster, checkStatus: () => Promise<unknown>) {
  const [one, other] = [cluster.pick(cluster.members), cluster.pick(cluster.members)];
  const partnerOf = (member: MemberEntry) =>
    member === one ? other : member === other ? one : member;
  cluster.members = cluster.members.map((own) => ({ ...own, devices: partnerOf(own).devices }));
  cluster.ring = withNodeAddresses(cluster.ring, cluster.nodes);
  await checkStatus();
  const target = isMisplaced(cluster.ring, cluster.nodes)
    ? cluster.form(cluster.members)
    : cluster.ring;
  if (target === undefined) return;
  cluster.ring = target;
  expect(isMisplaced(target, cluster.nodes)).toBe(false);
  const used = cluster.members.flatMap(({ region, zone, name, devices }) =>
    devices.flatMap(({ id }) => (target.device(id).weight ? { id, name, region, zone } : [])),
  );
  if (new Set(used.map(({ name }) => name)).size < 2) return;
  for (const { id, region, zone } of used)
    expect(target.device(id)).toMatchObject({ region, zone });
}

const refusals = ['lowers-redundancy', 'no-code-fits', 'too-few-devices', 'ring-too-small'];

test('what status says is survived, is survived, and no change lowers it unasked', async () => {
  const seen = new Set<string | null>();
  for (const seed of seedsOf({ usual: 25, all: 1000 })) {
    const random = seededRandom(seed);
    const cluster = new Cluster(random);
    const story = [`seed ${seed}`];
    const checkStatus = async () => {
      const said = await cluster.status();
      if (said !== null) expect(cluster.survives(said), `${story}: ${said}`).toBe(true);
      // The model does not judge writes of fragments, so it bounds only replicas from above.
      if (cluster.codes.length === 0 && cluster.survives('machine'))
        expect(kinds.slice(0, 3), `${story}`).toContain(said);
      if (cluster.codes.length === 0 && cluster.survives('region')) expect(said).toBe('region');
      seen.add(said);
      return said;
    };
    for (let step = 0; step < 8; step++) {
      const before = await checkStatus();
      const [name, change] = cluster.pick(Object.entries(changes));
      const force = random.below(4) === 0;
      story.push(force ? `${name} --force` : name);
      await change(cluster, force).catch((error: unknown) => {
        if (!isFailure(error) || !refusals.includes(error.code)) throw error;
        seen.add(error.code);
      });
      if (!force && before !== null && before !== 'device')
        expect(cluster.survives(before), `${story}: lowered ${before}`).toBe(true);
      if (random.below(4) === 0) await swapDisks(cluster, checkStatus);
    }
    cluster.down.add(cluster.pick(cluster.ring.devices.flatMap((one) => one?.id ?? [])));
    await checkStatus();
  }
  expect([...seen]).toEqual(expect.arrayContaining([...kinds.slice(0, 4), null, refusals[0]]));
});

function fourMachines(): Cluster {
  const cluster = new Cluster(seededRandom(1));
  const member = (at: number): MemberEntry => {
    const devices = [0, 1].map((disk) => ({ id: 2 * at + disk, sizeBytes: 2 ** 40 }));
    return { ...cluster.newMember(), region: 1, zone: at, devices };
  };
  const members = [0, 1, 2, 3].map(member);
  const leaving = new Set([...cluster.ring.devices.keys()].slice(8));
  cluster.adopt(members, cluster.form(members, { leaving }) ?? cluster.ring);
  return cluster;
}

test('the code of a bucket that has no objects yet counts', async () => {
  const cluster = fourMachines();
  const census = { listCodes: async () => [{ k: 3, m: 1 }] };
  const calls = ringCalls({ ...cluster.parts, census: census as never });
  await expect(
    calls['ring-apply']({ weights: {}, remove: ['d7', 'd8'] }, () => {}),
  ).rejects.toThrow(withCode('lowers-redundancy', '3+1 would no longer survive'));
});

test('the removal of a dead device excuses only its own effect', async () => {
  const cluster = fourMachines();
  cluster.codes.push({ k: 3, m: 1 });
  cluster.down.add(6).add(7);
  const apply = (more: Partial<RingChangeRequest>) =>
    ringCalls(cluster.parts)['ring-apply'](
      { weights: {}, remove: ['d7', 'd8'], ...more },
      () => {},
    );
  await expect(apply({ replicas: 4 })).rejects.toThrow(withCode('lowers-redundancy', 'the data'));
  expect((await apply({})).lowers).toContain('3+1');
});

test('a weak code needs force also when another bucket uses it', async () => {
  const [cluster, code] = [fourMachines(), { k: 7, m: 1 }];
  cluster.codes.push(code);
  const parts = { ...cluster.parts, change: { finalRing: () => cluster.ring } };
  await expect(forecastCode(parts, { code })).rejects.toThrow(withCode('lowers-redundancy'));
  expect((await forecastCode(parts, { code, force: true })).lowers).toMatch(/a machine$/);
});

test('a code is judged on the ring that a running change leads to, on every member', async () => {
  const { parts } = fourMachines();
  let file: ChangeFile | undefined;
  const store = { load: () => file, save: (next: ChangeFile) => (file = next) };
  const on = (isFollower: boolean) => {
    const membership = { ...parts.membership, isMember: true, isFollower, mustLead: () => {} };
    return { ...parts, change: new RingChange({ ...parts, membership, store } as never) };
  };
  const [controller, follower] = [on(false), on(true)];
  await ringCalls(controller)['ring-apply']({ weights: {}, remove: ['d7', 'd8'] }, () => {});
  for (const member of [controller, follower]) {
    expect((await forecastCode(member, {})).code).toEqual({ k: 4, m: 2 });
    await expect(forecastCode(member, { code: { k: 3, m: 1 } })).rejects.toThrow(
      withCode('lowers-redundancy'),
    );
  }
  controller.change.undo();
  expect((await forecastCode(follower, {})).code).toEqual({ k: 6, m: 2 });
});

test.each([
  ['harms nothing', { k: 4, m: 2 }, false],
  ['weakens a code that was chosen meanwhile', { k: 3, m: 1 }, true],
])('an undo that %s', async (_what, code, needsForce) => {
  const cluster = fourMachines();
  const weigh = (weight: number) => ({ weights: { d7: weight, d8: weight }, remove: [] });
  const weight = cluster.ring.devices[0]?.weight ?? 0;
  await ringCalls(cluster.parts)['ring-apply'](weigh(0), () => {});
  const membership = { ...cluster.parts.membership, waitsFor: [], mustLead: () => {} };
  const store = { load: () => undefined, save: () => {} };
  const change = new RingChange({ ...cluster.parts, membership, store } as never);
  const ofBuckets: Code[] = [];
  const census = { listCodes: async () => ofBuckets };
  const calls = ringCalls({ ...cluster.parts, change, census: census as never });
  await calls['ring-apply'](weigh(weight), () => {});
  ofBuckets.push(code);
  if (needsForce) {
    await expect(calls['ring-undo']({}, () => {})).rejects.toThrow(withCode('lowers-redundancy'));
    expect(change.progress().state).toBe('running');
  }
  expect((await calls['ring-undo']({ force: needsForce }, () => {})).state).toBe('undoing');
});

test('an undo is refused if a device is given up while it is being judged', async () => {
  const { parts, ring } = fourMachines();
  const map = { ...parts.membership.map };
  const membership = { ...parts.membership, map, waitsFor: [], mustLead: () => {} };
  const store = { load: () => undefined, save: () => {} };
  const change = new RingChange({ ...parts, membership, store } as never);
  const calls = ringCalls({ ...parts, membership, change } as never);
  await calls['ring-apply']({ weights: {}, remove: ['d7', 'd8'] }, () => {});
  const undoing = calls['ring-undo']({}, () => {});
  const devices = ring.devices.map((one) => (one?.id === 7 ? { ...one, meta: removedMark } : one));
  map.ring = new Ring({ ...ring, devices });
  await expect(undoing).rejects.toThrow(withCode('ring-change-running', 'cannot be undone'));
});

/** Its ring changes are recorded, but take no step. */
function controllerOf({ parts }: Pick<Cluster, 'parts'>) {
  const map = { ...parts.membership.map };
  const leading = { waitsFor: [], mustLead: () => {}, change: async () => {} };
  const membership = { ...parts.membership, map, ...leading };
  const store = { load: () => undefined, save: () => {} };
  const change = new RingChange({ ...parts, membership, store } as never);
  const calls = ringCalls({ ...parts, membership, change } as never);
  const remove = (name: string) => calls['ring-apply']({ weights: {}, remove: [name] }, () => {});
  const staying = () => change.finalRing().devices.flatMap((one) => (one?.weight ? one.id : []));
  return { map, change, remove, staying, calls };
}

test.each([false, true])('of two removals at once, one is refused (dead: %s)', async (areDead) => {
  const cluster = fourMachines();
  const { remove, staying } = controllerOf(cluster);
  if (areDead) {
    // Both then redirect this change.
    await remove('d1');
    cluster.silent.add(6).add(7);
  }
  const [first, second] = [remove('d7'), remove('d8')];
  await expect(second).rejects.toThrow(withCode('ring-change-running', 'just begun'));
  await first;
  expect(staying().slice(-2)).toEqual([5, 7]);
});

test('a change is refused if another has ended while it was planned', async () => {
  const cluster = fourMachines();
  const other = controllerOf(cluster);
  await other.remove('d7');
  const measure = async (): Promise<Map<number, number>> => {
    map.ring = other.change.finalRing();
    return new Map();
  };
  const parts = { ...cluster.parts, replicator: { ...cluster.parts.replicator, measure } };
  const { map, remove } = controllerOf({ parts });
  await expect(remove('d8')).rejects.toThrow(withCode('ring-change-running'));
});

test('the removal of a dead device continues an undo', async () => {
  const cluster = fourMachines();
  const { map, change, remove, staying } = controllerOf(cluster);
  await remove('d8');
  map.ring = nextWave(map.ring, change.finalRing(), { partitionsMax: 1 }) ?? map.ring;
  change.undo();
  cluster.silent.add(0);
  await remove('d1');
  expect(staying()).toEqual([1, 2, 3, 4, 5, 6, 7]);
});

test('an undo that would lead back to a partly drained device is refused', async () => {
  const cluster = fourMachines();
  const { map, change, remove, calls } = controllerOf(cluster);
  await remove('d8');
  map.ring = nextWave(map.ring, change.finalRing(), { partitionsMax: 1 }) ?? map.ring;
  cluster.silent.add(0);
  await remove('d1');
  await expect(calls['ring-undo']({ force: true }, () => {})).rejects.toThrow(
    withCode('ring-change-running', 'd8 was partly drained'),
  );
});
