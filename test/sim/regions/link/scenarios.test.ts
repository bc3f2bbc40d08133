/** Rollbacks, verification and removal over the real link, on a virtual clock. */
// @slow
import { expect, test } from 'vitest';
import { regionProblems } from '#replicator/regions/region-report';
import { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import { RegionNetwork } from './network.ts';
import { SimRegion } from './sim-region.ts';

const quiet = () => {};

class Scenario {
  readonly scene = new SimulationRun({ seed: 1, days: 1 });
  readonly network = new RegionNetwork(this.scene);
  readonly paris = new SimRegion('paris', this);
  readonly oslo = new SimRegion('oslo', this);
  readonly rome = new SimRegion('rome', this);
  /** A replacement for rome. */
  readonly newRome = new SimRegion('rome', this);

  pass(seconds: number): Promise<void> {
    return this.scene.clock.sleep(seconds * 1000);
  }

  async join(region: SimRegion, index = 0): Promise<void> {
    await region.start(index);
    const { token } = await commands(this.paris)['region-invite']({ name: 'paris' }, quiet);
    await commands(region)['region-join']({ token, name: region.name }, quiet);
    await this.pass(5);
  }

  cut(one: SimRegion, other: SimRegion): void {
    this.network.cuts.add(`${one.name} ${other.name}`).add(`${other.name} ${one.name}`);
  }

  /** Undoes the region's next ten seconds. */
  async rollBack(region: SimRegion, beforeStart = quiet): Promise<void> {
    const snapshot = region.snapshot();
    await this.pass(10);
    region.rollBack(snapshot);
    beforeStart();
    await region.start(0);
  }
}

/** Runs `steps` with paris and oslo joined. */
async function play(steps: (scenario: Scenario) => Promise<void>): Promise<void> {
  const scenario = new Scenario();
  const { paris, oslo, rome, newRome, scene } = scenario;
  for (const region of [paris, oslo, rome, newRome]) await region.createRecord();
  const run = async () => {
    await paris.start(0);
    await scenario.join(oslo);
    await steps(scenario);
  };
  await drive(scene.clock, { failure: undefined }, run());
  expect([...scene.violations]).toEqual([]);
}

function memberOf(region: SimRegion) {
  const [member] = region.running;
  if (member === undefined) throw new Error(`${region.name} is not running`);
  return member;
}

const commands = (region: SimRegion) => memberOf(region).link.commands;
const statusAt = async (region: SimRegion) => commands(region)['region-status']({}, quiet);
const lineOf = async (region: SimRegion, peer: string) =>
  (await statusAt(region)).find(({ name }) => name === peer);
const problemsAt = async (region: SimRegion) => regionProblems(await statusAt(region)).join('\n');
const wait = async (region: SimRegion, timeoutS = 60) =>
  commands(region)['region-wait']({ timeoutS }, quiet);
const isComplete = (at: SimRegion, from: SimRegion) =>
  at.writes.completeUntilUs(from.name) > memberOf(from).clock.nowUs() - 8e6;

test('the lag is unknown in both regions from a rollback until the refill has succeeded', () =>
  play(async (scenario) => {
    const { paris, oslo, network } = scenario;
    await scenario.rollBack(paris, () => scenario.cut(paris, oslo));
    expect(await problemsAt(paris)).toMatch(/unknown, because .* has not reached oslo/);

    memberOf(oslo).lagSource = 'failing';
    network.cuts.clear();
    await expect(wait(paris, 20)).rejects.toThrow(/paris was rolled back.*refilled by oslo/);
    expect(await problemsAt(oslo)).toMatch(/paris was rolled back.*bucket writes: it is down/);
    expect(memberOf(paris).link.regions.isRefilling()).toBe(true);
    const unknown = { lag_unknown: true, lag_seconds: 31_536_000 };
    expect(await lineOf(paris, 'oslo')).toMatchObject({
      replication: { ...unknown, resources: [unknown] },
    });

    memberOf(oslo).lagSource = 'working';
    await wait(oslo);
    expect(isComplete(paris, oslo)).toBe(true);
    expect(await problemsAt(oslo)).toBe('');
    const refilled = { refilling: false, rolled_back_at: expect.any(String) };
    for (const region of [paris, oslo])
      expect(await lineOf(region, 'paris')).toMatchObject(refilled);
  }));

test('a rollback of a single confirmed call is noticed', () =>
  play(async ({ paris, oslo }) => {
    const { regions } = memberOf(oslo).link;
    memberOf(paris).link.regions.offer('probe', () => ({ store: async () => {} }));
    const snapshot = paris.snapshot();
    await regions.of<{ store(): Promise<void> }>('paris', 'probe').store();
    paris.rollBack(snapshot);
    await paris.start(0);
    expect(memberOf(paris).link.regions.isRefilling()).toBe(true);
  }));

test('a region is not current for any peer until all peers have refilled it', () =>
  play(async (scenario) => {
    const { paris, oslo, rome, network } = scenario;
    await scenario.join(rome);
    await scenario.rollBack(paris, () => scenario.cut(paris, rome));
    await scenario.pass(20);
    const { epoch } = memberOf(paris).link.regions.self;
    expect((await lineOf(paris, 'oslo'))?.replication?.lag_unknown_reason).toMatch(/by rome$/);
    network.cuts.clear();
    await wait(paris);
    expect([isComplete(paris, oslo), isComplete(paris, rome)]).toEqual([true, true]);
    expect(memberOf(paris).link.regions.self.epoch).toBe(epoch);
  }));

test('two running copies of a region are reported, and settle when one stops', () =>
  play(async (scenario) => {
    const { paris, oslo } = scenario;
    const clone = new SimRegion('oslo', scenario);
    clone.rollBack(oslo.snapshot());
    await clone.start(1);
    await scenario.pass(30);
    expect(await problemsAt(paris)).toMatch(/If two copies of it are running, stop one/);
    memberOf(clone).crash();
    await wait(paris);
    expect(isComplete(oslo, paris)).toBe(true);
  }));

test('verify repairs a loss that nothing noticed, and reports what it cannot compare', () =>
  play(async (scenario) => {
    const { paris, oslo } = scenario;
    const verify = async (args = {}) => commands(paris)['region-verify'](args, quiet);
    expect((await lineOf(paris, 'oslo'))?.replication?.verified_at.bucket).toBeNull();
    paris.writes.received.clear();
    await scenario.pass(5);
    expect(await verify()).toMatchObject({
      verified: true,
      regions: [{ region: 'oslo', resources: [{ name: 'writes', differences: 1, error: null }] }],
    });
    expect(isComplete(paris, oslo)).toBe(true);
    expect((await lineOf(paris, 'oslo'))?.replication?.verified_at.bucket).toMatch(/^\d{4}-/);
    await expect(verify({ bucket: 'other' })).rejects.toThrow(/No bucket other is replicated/);
    await expect(verify({ name: 'paris' })).rejects.toThrow(/is the local region/);

    memberOf(oslo).lagSource = 'failing';
    expect(await verify()).toMatchObject({
      verified: false,
      regions: [{ resources: [{ error: 'it is down' }] }],
    });
    scenario.cut(paris, oslo);
    expect(await verify()).toMatchObject({
      verified: false,
      regions: [{ error: expect.stringContaining('unreachable') }],
    });
  }));

test('a removal first gives every other region its data, and a replacement inherits no limit', () =>
  play(async (scenario) => {
    const { paris, oslo, rome, newRome } = scenario;
    await scenario.join(rome);
    await commands(oslo)['region-set']({ name: 'rome', bytesPerSecond: 1e6 }, quiet);
    const remove = async () => commands(paris)['region-remove']({ name: 'rome' }, quiet);
    oslo.writes.received.delete('rome');
    memberOf(rome).lagSource = 'failing';
    await expect(remove()).rejects.toThrow(/may lack data of rome.*add --lost/);
    memberOf(rome).lagSource = 'working';
    await remove();
    expect(isComplete(oslo, rome)).toBe(true);

    await scenario.join(newRome, 1);
    expect(await lineOf(oslo, 'rome')).toMatchObject({ replication: { bandwidth_limit: null } });
  }));

test("a member advertises its address again if the region's entry has lost it", () =>
  play(async (scenario) => {
    const { paris, oslo } = scenario;
    const { store } = memberOf(oslo).link;
    const { addresses } = store.self;
    await store.updateSelf(() => ({ addresses: ['other-member:8096'] }));
    await scenario.pass(10);
    expect((await lineOf(paris, 'oslo'))?.addresses).toEqual(['other-member:8096', ...addresses]);
  }));
