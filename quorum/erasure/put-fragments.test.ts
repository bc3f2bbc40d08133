import { expect, test } from 'vitest';
import { FailureDomains } from '../failure-domains.ts';
import { fixedPlacement } from '../placement.ts';
import { ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { codedId } from './code.ts';
import { FragmentLocator } from './fragment-locator.ts';
import { FragmentTargets } from './fragment-targets.ts';
import { putFragments } from './put-fragments.ts';

/** Four of the six fragments are a quorum. */
const code = { k: 2, m: 4 };
const key = { id: codedId('a'.repeat(32), code), code, hash: 0 };
const owners = [0, 1, 2, 3, 4, 5];

async function put(world: ScriptedReplicas, replies: string, frees = false) {
  const handoffs = [...world.devices.keys()].slice(owners.length);
  const places = new FragmentLocator(world.core, () => fixedPlacement(owners, handoffs));
  const targets = new FragmentTargets(world.script('putBlob', replies).core, places, key);
  const released: string[] = [];
  const startMs = world.clock.monotonicMs();
  const fragments = owners.map(() => [Buffer.from('fragment')]);
  const options = { frees, onReleased: (how: string) => void released.push(how) };
  const isQuorum = await world.run(putFragments(targets, key, fragments, options));
  return { isQuorum, released, tookMs: world.clock.monotonicMs() - startMs };
}

test.each([
  ['....hh', []],
  ['ff....', ['free']],
  // A lost call may still be reading its buffer.
  ['xx....', ['unknown']],
])('with the replies %s, a quorum ends the write and releases %j', async (replies, released) => {
  const world = new ScriptedReplicas({ devices: 6 });
  expect(await put(world, replies)).toEqual({ isQuorum: true, released, tookMs: 0 });
});

test('a silent or suspended owner is replaced without a call', async () => {
  const world = new ScriptedReplicas({ devices: 8, settings: { failuresMax: 1 } });
  await put(world, 'x');
  world.silence(1);
  await put(world, '');
  expect(world.callsOf('putBlob').join('')).toBe('00111111');
});

test('only a write that frees space uses the reserve of full devices', async () => {
  const world = new ScriptedReplicas({ devices: 6 });
  for (const { memory } of world.devices) memory.setState('full', 2 ** 20);
  await expect(put(world, '')).rejects.toMatchObject({ code: 'device-full' });
  expect((await put(world, '', true)).isQuorum).toBe(true);
});

test('slow devices are left behind only if the blob can be replicated instead', async () => {
  const alone = new ScriptedReplicas({ devices: 6 });
  await expect(put(alone, '...hhh')).rejects.toMatchObject({ code: 'no-quorum' });
  const world = new ScriptedReplicas({ devices: 6 });
  const machines = owners.map((id) => ({
    id,
    region: 1,
    zone: id,
    ip: 'host',
    port: id,
    weight: 1,
  }));
  world.core.placement = { ...world.core.placement, domains: new FailureDomains(machines) };
  expect((await put(world, '...hhh')).isQuorum).toBe(false);
  expect(owners.filter((id) => world.core.replica(id).isStraggler)).toEqual([3, 4, 5]);
});
