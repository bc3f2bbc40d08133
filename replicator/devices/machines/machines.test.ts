/** Distributed repair: task assignment, task order, and machines that fail to respond. */
// @slow

import { describe, expect, test } from 'vitest';
import { Failure, isFailure } from '#common';
import { seedsOf } from '#common/testing/cases';
import { withMessage } from '#common/testing/failures';
import { buildClusterRing, JointRing, nextWave, parseRingSpec, Ring } from '#ring';
import { Fleet, type FleetOptions } from '../testing/fleet.ts';

const code = { k: 2, m: 2 };

async function filled(options: Partial<FleetOptions> = {}, count = 1): Promise<Fleet> {
  const fleet = new Fleet({ machines: 6, devicesPerMachine: 1, partPower: 5, ...options });
  await fleet.fill(count);
  await repair(fleet);
  return fleet;
}

const repair = (fleet: Fleet) => fleet.drive(fleet.coordinator.repairOnce());
const isRefilling = async (fleet: Fleet, device: number) =>
  (await fleet.memory(device).status()).refilling === true;
const hashIn = ([first]: readonly unknown[]) => (first as { hash: number }).hash;

/** Records the machine and the partition of each later blob write. */
function watchCopies(fleet: Fleet) {
  const copies: { from: number; device: number; partition: number }[] = [];
  fleet.onCall = ({ from, device, method, args }) => {
    if (method !== 'putBlob' && method !== 'openBlob') return;
    copies.push({ from, device, partition: fleet.ring.partitionOf(hashIn(args)) });
  };
  return copies;
}

function withWeights(ring: Ring, weights: Readonly<Record<number, number>>): Ring {
  const devices = ring.devices
    .filter((one) => one !== undefined)
    .map(({ id, region, zone, ip, port, device, weight }) => {
      return { id, region, zone, ip, port, device, weight: weights[id] ?? weight };
    });
  const spec = { part_power: ring.partPower, replicas: 3, overload: 0, min_part_hours: 0, devices };
  return nextWave(ring, buildClusterRing(parseRingSpec(spec), ring), { partitionsMax: 0 }) ?? ring;
}

describe('a refill', () => {
  test('is copied by the machines that hold the data, and crosses the network once', async () => {
    const fleet = await filled();
    fleet.replace(3);
    const copies = watchCopies(fleet);
    await repair(fleet);
    expect(await fleet.countMissing()).toBe(0);
    expect(new Set(copies.map(({ from }) => from))).toEqual(new Set([0, 1, 2, 4, 5]));
    const sent = fleet.machines.reduce((sum, { networkBytes }) => sum + networkBytes, 0) / 2;
    expect(sent).toBe(fleet.writtenBytes);
    expect(fleet.coordinator.status()).toMatchObject({
      copiedBlobs: copies.length,
      copiedBytes: fleet.writtenBytes,
      refilling: [],
    });
  });

  test('of fragments is distributed over the machines', async () => {
    const fleet = new Fleet({ machines: 6, devicesPerMachine: 1, partPower: 4 });
    await fleet.fill(1, code);
    fleet.replace(3);
    const copies = watchCopies(fleet);
    await fleet.drive(fleet.coordinator.runOnce());
    expect(await fleet.countMissing()).toBe(0);
    expect(new Set(copies.map(({ from }) => from)).size).toBeGreaterThan(3);
    expect(fleet.coordinator.status().fragments).toMatchObject({
      rebuilt: copies.length,
      lacking: 0,
      stripes: 16,
    });
  });

  test('is done by the coordinator where no machine runs a replicator', async () => {
    const fleet = await filled();
    for (const machine of fleet.machines) machine.hasNoReplicator = true;
    fleet.replace(3);
    const copies = watchCopies(fleet);
    await repair(fleet);
    expect(await fleet.countMissing()).toBe(0);
    expect(new Set(copies.map(({ from }) => from))).toEqual(new Set([0]));
  });

  test('is done by the coordinator only where the others cannot reach its device', async () => {
    const fleet = await filled();
    for (const { cannotReach } of fleet.machines) cannotReach.push(0);
    fleet.replace(3);
    const copies = watchCopies(fleet);
    await repair(fleet);
    expect(await fleet.countMissing()).toBe(0);
    for (const { from, partition } of copies)
      expect(from === 0).toBe(fleet.ring.primaries(partition).some(({ id }) => id === 0));
  });

  test('is done by its own machine while the holders have not reconnected to it', async () => {
    const fleet = await filled();
    fleet.replace(3);
    const copies = watchCopies(fleet);
    const record = fleet.onCall;
    fleet.onCall = (call) => {
      if (call.device === 3 && call.from !== 0 && call.from !== 3)
        throw new Failure('unreachable', 'node-unreachable', 'The node is not connected');
      record?.(call);
    };
    await repair(fleet);
    expect(await fleet.countMissing()).toBe(0);
    const holds = (partition: number) => fleet.ring.primaries(partition).some(({ id }) => id === 0);
    const others = copies.filter(({ partition }) => !holds(partition));
    expect(new Set(others.map(({ from }) => from))).toEqual(new Set([3]));
  });

  test('is taken over from a replicator that stops answering', async () => {
    const fleet = await filled({}, 3);
    fleet.replace(3);
    fleet.onCall = ({ from, method }) => {
      if (from !== 1 || method !== 'acceptRow' || fleet.machine(1).isMute) return;
      fleet.machine(1).isMute = true;
      void fleet.machine(1).replicator.close();
    };
    await repair(fleet);
    expect(fleet.machine(1).isMute).toBe(true);
    expect(await fleet.countMissing()).toBe(0);
  });

  test('does not end when a machine dies with its partitions half copied', async () => {
    const fleet = await filled({}, 3);
    fleet.replace(3);
    fleet.onCall = ({ from, method }) => {
      if (from === 1 && method === 'putBlob') fleet.kill(1);
    };
    await repair(fleet);
    expect(await isRefilling(fleet, 3)).toBe(true);
    expect(fleet.coordinator.status().refilling).toEqual([3]);
  });

  test('ends although a device that shares no partition with it is dead', async () => {
    const fleet = await filled({ devicesPerMachine: 2 });
    fleet.replace(6);
    fleet.dead.add(7);
    await repair(fleet);
    expect(await isRefilling(fleet, 6)).toBe(false);
  });

  test('begins with the partitions that have one replica left', async () => {
    const fleet = await filled({ partPower: 7 });
    for (const device of [2, 3]) fleet.replace(device);
    const isCritical = (partition: number) =>
      fleet.ring.primaries(partition).filter(({ id }) => id === 2 || id === 3).length === 2;
    const copies = watchCopies(fleet);
    await repair(fleet);
    const order = [...new Set(copies.map(({ partition }) => partition))].map(isCritical);
    expect(order).toContain(false);
    // A device receives eight partitions at a time.
    expect(order.lastIndexOf(true)).toBeLessThan(order.filter(Boolean).length + 8);
    expect(order.indexOf(false)).toBeGreaterThan(8);
  });

  test('sends a device at most eight partitions at a time', async () => {
    const fleet = await filled({ partPower: 7 });
    fleet.replace(3);
    const open = new Set<number>();
    let most = 0;
    fleet.onCall = ({ device, method, args }) => {
      const { what, from = 0 } = (args[0] ?? {}) as { what?: string; from?: number };
      if (device === 3 && what === 'partitions') open.add(fleet.ring.partitionOf(from));
      if (method === 'putBlob') open.delete(fleet.ring.partitionOf(hashIn(args)));
      most = Math.max(most, open.size);
    };
    await repair(fleet);
    expect(most).toBe(8);
  });

  test('skips a full device, reports it, and continues when there is space', async () => {
    const fleet = await filled();
    fleet.replace(3);
    fleet.memory(3).setState('full');
    await repair(fleet);
    expect(fleet.coordinator.status()).toMatchObject({ full: [3], refilling: [3] });
    expect(fleet.machines.map(({ networkBytes }) => networkBytes)).toEqual([0, 0, 0, 0, 0, 0]);
    fleet.memory(3).setState('ok');
    await repair(fleet);
    expect(fleet.coordinator.status()).toMatchObject({ full: [], refilling: [] });
  });

  test('stays within copyBytesPerSecond across all machines', async () => {
    const fleet = await filled({ settings: { copyBytesPerSecond: 1024 } }, 4);
    fleet.replace(3);
    const startedMs = fleet.time.monotonicMs();
    await repair(fleet);
    const rate = (1000 * fleet.writtenBytes) / (fleet.time.monotonicMs() - startedMs);
    expect(rate).toBeLessThan(1200);
    expect(rate).toBeGreaterThan(500);
  });
});

describe('a wave of a ring change', () => {
  test('waits for a new primary whose machine still uses the previous ring', async () => {
    const fleet = await filled();
    const joint = new JointRing(fleet.ring, withWeights(fleet.ring, { 5: 0 }));
    const late = fleet.machine(4);
    await fleet.follow(
      joint,
      2,
      fleet.machines.filter((one) => one !== late),
    );
    await repair(fleet);
    await fleet.drive(fleet.coordinator.rebuildOnce());
    const { moves, movesWaitFor } = fleet.coordinator.status();
    expect(moves.settled).toBeLessThan(moves.partitions);
    expect(movesWaitFor).toEqual([4]);
    await fleet.follow(joint, 2, [late]);
    await repair(fleet);
    expect(fleet.coordinator.status().moves.settled).toBe(moves.partitions);
    expect(fleet.coordinator.status().movedBytes).toBe(fleet.writtenBytes);
  });

  test('does not settle its fragments while one of their new primaries is dead', async () => {
    const fleet = new Fleet({ machines: 6, devicesPerMachine: 1, partPower: 4 });
    await fleet.fill(1, code);
    await fleet.follow(new JointRing(fleet.ring, withWeights(fleet.ring, { 5: 0 })), 2);
    fleet.dead.add(4);
    await fleet.drive(fleet.coordinator.rebuildOnce());
    expect(fleet.coordinator.status().fragments.settled).toBe(false);
    fleet.dead.clear();
    await fleet.drive(fleet.coordinator.rebuildOnce());
    expect(fleet.coordinator.status().fragments.settled).toBe(true);
  });

  test.each([
    { left: 1, settled: true, what: 'the remains of a deleted blob' },
    { left: 3, settled: false, what: 'a blob that the dead machine may complete' },
  ])('that removes a machine is settled: $settled, with $what', async ({ left, settled }) => {
    const fleet = new Fleet({ machines: 8, devicesPerMachine: 4, partPower: 2 });
    await fleet.fill(1, { k: 4, m: 2 });
    fleet.kill(7);
    const alive = fleet.memories.filter((_, device) => !fleet.dead.has(device));
    let kept = 0;
    for (const memory of alive)
      for (const fragment of await memory.listBlobs({ until: 2 ** 30, limit: 10 }))
        if (++kept > left) await memory.deleteBlob(fragment);
    const next = withWeights(fleet.ring, { 28: 0, 29: 0, 30: 0, 31: 0 });
    await fleet.follow(new JointRing(fleet.ring, next), 2);
    await fleet.drive(fleet.coordinator.rebuildOnce());
    expect(fleet.coordinator.status().fragments.settled).toBe(settled);
  });

  test.each([{ zone: 1 }, { region: 2 }, { ip: '10.0.0.1' }])(
    'waits for the fragments when a device moves to %j',
    async (place) => {
      const fleet = new Fleet({ machines: 6, devicesPerMachine: 1, partPower: 3 });
      await fleet.fill(1, code);
      const { ring } = fleet;
      const devices = ring.devices.with(0, { ...ring.device(0), ...place });
      fleet.ring = new Ring({ ...ring, devices });
      await fleet.follow(new JointRing(ring, fleet.ring), 2);
      expect(fleet.coordinator.status().fragments.settled).toBe(false);
      await fleet.drive(fleet.coordinator.rebuildOnce());
      expect(fleet.coordinator.status().fragments.settled).toBe(true);
      expect(await fleet.countMissing()).toBe(0);
    },
  );

  test('empties a drained device of a blob with too few fragments', async () => {
    const fleet = new Fleet({ machines: 6, devicesPerMachine: 1, partPower: 3 });
    await fleet.fill(1, code);
    for (const memory of fleet.memories.slice(0, 5))
      for (const fragment of await memory.listBlobs({ limit: 10 }))
        await memory.deleteBlob(fragment);
    expect(await fleet.coordinator.holds(5)).toBe(true);
    await fleet.follow(withWeights(fleet.ring, { 5: 0 }), 2);
    for (let pass = 0; pass < 2; pass++) await fleet.drive(fleet.coordinator.rebuildOnce());
    expect(await fleet.coordinator.holds(5)).toBe(false);
  });

  test('stops a machine from deleting a replica that was a handoff in the previous ring', async () => {
    const fleet = await filled();
    const next = withWeights(fleet.ring, { 5: 0 });
    await fleet.follow(new JointRing(fleet.ring, next), 2);
    await repair(fleet);
    await fleet.follow(next, 3);
    let undone: Promise<void> | undefined;
    const deleted: number[] = [];
    fleet.onCall = ({ device, method, args }) => {
      const { what } = (args[0] ?? {}) as { what?: string };
      if (method === 'readRow') undone ??= fleet.follow(new JointRing(next, fleet.ring), 4);
      if (method === 'deleteBlob' || what === 'forget') deleted.push(device);
    };
    await repair(fleet);
    await undone;
    expect(undone).toBeDefined();
    expect(deleted).toEqual([]);
  });
});

describe.each(seedsOf({ usual: 4, all: 100 }))('while machines fail at random, seed %i', (seed) => {
  /** Until `isDone`, briefly silences or restarts replicators and disconnects devices. */
  async function storm(fleet: Fleet, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const { random, time, machines } = fleet;
    let faults = 12;
    fleet.onCall = () => {
      if (faults === 0 || random.below(40) > 0) return;
      faults -= 1;
      const machine = fleet.machine(1 + random.below(machines.length - 1));
      const kind = random.below(3);
      if (kind === 0) machine.isMute = true;
      if (kind === 1) fleet.kill(machine.index);
      if (kind === 2) void fleet.restart(machine.index);
      time.after(random.below(100), () => {
        for (const device of machine.devices) fleet.dead.delete(device);
      });
      time.after(3000, () => {
        machine.isMute = false;
        void fleet.restart(machine.index);
      });
    };
    while (!(await isDone())) {
      await fleet.drive(fleet.coordinator.runOnce()).catch((error: unknown) => {
        if (!isFailure(error, 'unreachable')) throw error;
      });
      if (!(await isDone())) await fleet.drive(time.sleep(1000));
    }
    fleet.dead.clear();
    expect(faults).toBeLessThan(12);
  }

  test('a refill ends only when the device has everything', async () => {
    const fleet = await filled({ seed, partPower: 4 }, 3);
    fleet.replace(3);
    await storm(fleet, async () => !(await isRefilling(fleet, 3)));
    expect(await fleet.countMissing()).toBe(0);
  });

  test('a wave is settled only when the new primaries have everything', async () => {
    const fleet = await filled({ seed, partPower: 4 }, 2);
    await fleet.fill(1, code);
    const next = withWeights(fleet.ring, { 5: 0 });
    await fleet.follow(new JointRing(fleet.ring, next), 2);
    await storm(fleet, () => {
      const { moves, fragments } = fleet.coordinator.status();
      return moves.settled === moves.partitions && fragments.settled;
    });
    fleet.ring = next;
    expect(await fleet.countMissing()).toBe(0);
  });
});

test('a pass without differences sends no more messages for ten times the data', async () => {
  const costOf = async (count: number) => {
    const fleet = await filled({ partPower: 3 }, count);
    await fleet.fill(count, code);
    let calls = 0;
    fleet.onCall = () => {
      calls += 1;
    };
    fleet.controlBytes = 0;
    await repair(fleet);
    await fleet.drive(fleet.coordinator.rebuildOnce());
    return { calls, bytes: fleet.controlBytes };
  };
  const [small, large] = [await costOf(2), await costOf(20)];
  expect(large.calls).toBe(small.calls);
  expect(large.bytes).toBeLessThan(1.1 * small.bytes);
});

test('each machine heals its own devices, and the coordinator lists irreparable records', async () => {
  const fleet = await filled();
  const [blob] = await fleet.memory(2).listBlobs({ limit: 1 });
  if (blob === undefined) throw new Error('the device is empty');
  const reporting = new Set<string>();
  fleet.onCall = ({ from, device, args }) => {
    const { what } = (args[0] ?? {}) as { what?: string };
    if (what === 'scrub' || what === 'quarantined') reporting.add(`${from} ${device}`);
  };
  fleet.memory(2).damageBlob(blob);
  for (const { replicator } of fleet.machines.toReversed()) await fleet.drive(replicator.runOnce());
  expect([...reporting].sort()).toEqual(['0 0', '1 1', '2 2', '3 3', '4 4', '5 5']);
  expect(fleet.coordinator.status().healed).toBe(1);
  for (const memory of fleet.memories) memory.damageBlob(blob);
  await fleet.drive(fleet.machine(2).replicator.runOnce());
  await repair(fleet);
  expect(fleet.coordinator.status().irreparable).toMatchObject([{ name: blob.id, device: 2 }]);
});

describe('a routine pass', () => {
  test.each(['repairOnce', 'rebuildOnce'] as const)(
    'of %s resumes after a restart',
    async (once) => {
      const fleet = new Fleet({ machines: 3, devicesPerMachine: 1, partPower: 14 });
      for (const machine of fleet.machines) machine.hasNoReplicator = true;
      // A coordinator with other machines starts with a catch-up pass from partition 0.
      const links = fleet.machine(0).links;
      for (const id of links.keys())
        if (id > 0) links.set(id, fleet.machine(id).links.get(id) ?? fleet.memory(id));
      await fleet.restart(0);
      const stop = new AbortController();
      let ranges = 0;
      fleet.onCall = ({ device, method }) => {
        if (device !== 0 || method === 'status') return;
        ranges += 1;
        if (ranges === 3) stop.abort(new Error('the process ends'));
      };
      await expect(fleet.drive(fleet.coordinator[once](stop.signal))).rejects.toThrow(
        withMessage('process ends'),
      );
      await fleet.restart(0);
      await fleet.drive(fleet.coordinator[once]());
      expect(ranges).toBe(5);
    },
  );
});
