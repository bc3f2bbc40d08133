import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { type BlobWriteOptions, blobBytesMax } from '#wire';
import { fixedPlacement } from '../placement.ts';
import { ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { BlobRepair } from './blob-repair.ts';
import { ReplicatedBlobWriter } from './blob-writer.ts';

const key = { id: 'a'.repeat(32), hash: 0 };

async function written(world: ScriptedReplicas, options: BlobWriteOptions = {}) {
  const repair = new BlobRepair(world.core);
  const repaired: number[] = [];
  vi.spyOn(repair, 'later').mockImplementation((_, device) => void repaired.push(device));
  const writer = new ReplicatedBlobWriter(world.core, repair, key, options);
  await world.run(writer.append([Buffer.from('data')]));
  const commit = async () => {
    await world.run(writer.commit());
    const found = await Promise.all(world.devices.map(({ memory }) => memory.statBlob(key)));
    return found.map((info) => Number(info !== undefined)).join('');
  };
  return { writer, commit, repaired };
}

test('only a blob without a fence goes to a handoff', async () => {
  const start = () => new ScriptedReplicas({ devices: 4 }).script('openBlob', 'x...');
  expect(await (await written(start())).commit()).toBe('0111');
  expect(await (await written(start(), { fence: { scope: 'v', epoch: 1 } })).commit()).toBe('0110');
});

test('a blob that commits after a ring change reaches a majority of its new primaries', async () => {
  const world = new ScriptedReplicas({ devices: 5 });
  const { commit } = await written(world);
  world.core.placement = fixedPlacement([2, 3, 4]);
  expect(await commit()).toBe('11110');
});

test('during a move, an owner without a vote gets the blob while another is down', async () => {
  const world = new ScriptedReplicas({ devices: 5 });
  const moving = { newcomersOf: () => 1, stayingOf: () => [0, 1, 2] };
  world.core.placement = { ...fixedPlacement([0, 1, 2, 3, 4]), ...moving };
  world.silence(3);
  expect(await (await written(world)).commit()).toMatch(/^111.1$/);
});

test('a writer commits once, and refuses too large a blob before it sends it', async () => {
  const { writer, commit } = await written(new ScriptedReplicas());
  const chunk = Buffer.alloc(2 ** 20);
  const chunks = Array.from({ length: blobBytesMax / chunk.length }, () => chunk);
  await expect(writer.append(chunks)).rejects.toThrow(withCode('blob-too-large'));
  await writer.abort();
  await expect(commit()).rejects.toThrow(withCode('blob-writer-closed'));
});

test('replicas that were left behind are repaired, unless they are down', async () => {
  const world = new ScriptedReplicas({ devices: 7, replicas: 7, settings: { blobLagBytesMax: 1 } });
  const { commit, repaired } = await written(world.script('append', '....hhh'));
  world.silence(5);
  await commit();
  expect(repaired).toEqual([4, 6]);
});

test('without a ring change, handoffs count towards the quorum', async () => {
  const world = new ScriptedReplicas({ devices: 5 }).script('openBlob', 'xx...');
  expect(await (await written(world)).commit()).toBe('00111');
});

test('an owner without a vote gets no stream between the probes of its suspension', async () => {
  const world = new ScriptedReplicas({ devices: 4, settings: { failuresMax: 1 } });
  const probe = world
    .script('status', '...x')
    .core.replica(3)
    .call('row', 0, (one) => one.status());
  await expect(probe).rejects.toThrow(withCode('connection-lost'));
  await world.clock.advance(world.core.settings.suspendMs);
  const moving = { newcomersOf: () => 1, stayingOf: () => [0, 1, 2] };
  world.core.placement = { ...fixedPlacement([0, 1, 2, 3]), ...moving };
  expect(await (await written(world)).commit()).toBe('1110');
});
