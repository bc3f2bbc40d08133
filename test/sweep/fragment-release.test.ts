/**
 * Fails each device call of a wave of fragments, and of their release, in turn. The other sweeps
 * work above the devices.
 */
// @slow
import { expect, test } from 'vitest';
import { Failure } from '#common';
import { fragmentId, fragmentPlacementOfRing } from '#quorum';
import { buildClusterRing, growRing, JointRing, withBalancedTable } from '#ring';
import type { DeviceService } from '#wire';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';
import { specOf } from '../../ring/testing/layouts.ts';

type Mode = 'before' | 'after' | 'outage';

const code = { k: 2, m: 1 };
const before = withBalancedTable(buildClusterRing(specOf([[100, 100, 100, 0]], 1)), 3);
const next = growRing({ spec: specOf([[0, 100, 100, 100]], 1), old: before }, buildClusterRing);

/** Returns the names of all calls. An outage lasts until the end of the pass. */
async function run(failing: number, mode: Mode): Promise<string[]> {
  const world = new ReplicatorFixture({ devices: 4, ring: before });
  const { id } = await world.cluster().blobs.put([Buffer.alloc(100, 'coded')], { code });
  const calls: string[] = [];
  const faulty = (device: number, service: DeviceService) =>
    new Proxy(service, {
      get(_, method: string) {
        const real: unknown = Reflect.get(service, method);
        if (typeof real !== 'function') return real;
        return async (...given: unknown[]) => {
          if (calls.push(method) - 1 !== failing) return await real(...given);
          if (mode === 'after') await real(...given);
          if (mode === 'outage') world.away.add(device);
          throw new Failure('unreachable', 'connection-lost', 'The call was lost');
        };
      },
    });
  const devices = new Map([...world.devices].map(([at, one]) => [at, faulty(at, one)]));
  const [{ hash } = { hash: 0 }] = await world.memory(0).listBlobs({ limit: 1 });
  const primaries = fragmentPlacementOfRing(next)(3).primariesOf(hash);
  const holdersOf = async (index: number) => {
    const key = { id: fragmentId(id, index), hash };
    const found = await Promise.all(world.memories.map((one) => one.statBlob(key)));
    return found.flatMap((one, device) => (one === undefined ? [] : device));
  };
  const holders = () => Promise.all([0, 1, 2].map(holdersOf));
  const replicator = world.replicator();
  const pass = async () => {
    await replicator.rebuildOnce();
    world.away.clear();
    return await holders();
  };
  const scene = () => `call ${failing} (${calls[failing]}) fails: ${mode}`;

  const former = await holders();
  await replicator.follow(new JointRing(before, next), devices);
  for (let passes = 0; !replicator.status().fragments.settled; passes++) {
    expect(passes, scene()).toBeLessThan(2);
    for (const [index, held] of (await pass()).entries())
      expect(held, scene()).toEqual(expect.arrayContaining(former[index] ?? []));
  }
  const expectOnPrimaries = (all: number[][]) => {
    for (const [index, held] of all.entries()) expect(held, scene()).toContain(primaries[index]);
  };
  expectOnPrimaries(await holders());
  await replicator.follow(next, devices);
  expectOnPrimaries(await pass());
  const made = [...calls];
  // The fault may fall into this pass.
  expectOnPrimaries(await pass());
  expect(await pass(), scene()).toEqual(primaries.map((device) => [device]));
  return made;
}

test.each<Mode>(['before', 'after', 'outage'])(
  'a fragment is released only when its next primary has it, in the mode %s',
  async (mode) => {
    const calls = await run(-1, mode);
    expect(calls).toEqual(expect.arrayContaining(['putBlob', 'deleteBlob']));
    for (const failing of calls.keys()) await run(failing, mode);
  },
);
