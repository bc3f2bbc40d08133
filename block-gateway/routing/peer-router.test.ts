/** Two gateways on virtual time. `test/sim/gateways/` adds relays and random faults. */

import { describe, expect, it } from 'vitest';
import { createMetrics, Failure } from '#common';
import { withCode } from '#common/testing/failures';
import type { Durability } from '../engine/head/head.ts';
import { changeHead } from '../engine/head/head-row.ts';
import { smallSettings } from '../testing/engine-fixture.ts';
import { Gateways } from '../testing/gateways.ts';
import { volumeExports } from '../volumes/nbd-exports.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { PeerRouter } from './peer-router.ts';

const mib = 2 ** 20;
const block = Buffer.alloc(4096, 7);

/** As release 0.7 leaves the head of a volume that it has open. */
const setDurability = ({ store }: Gateways, id: string, durability: Durability) =>
  changeHead(store.tables, id, (head) => ({ ...head, durability }));

async function start() {
  const world = new Gateways({ ...smallSettings, idleSealMs: 3_600_000, writeBackMs: 3_600_000 });
  const [holder, other] = [(await world.start()).volumes, (await world.start()).volumes];
  const link = { isUp: true };
  const join = (volumes: VolumesOfGateway, { routerParts }: VolumesOfGateway) => {
    const down = () => {
      throw new Failure('unreachable', 'member-unreachable', 'The link is down');
    };
    const callsOf = () => (link.isUp ? routerParts.local : down());
    const others = () => [routerParts.context.gateway];
    PeerRouter.install(volumes, { others, callsOf, connect: down }, createMetrics());
  };
  const { id } = await holder.create({ name: 'v', project: 'p', sizeBytes: mib });
  const exports = volumeExports(holder, { trustsLocalGuests: () => true });
  const cuts: string[] = [];
  const connect = async (attachment: string) => {
    const { exportName } = await holder.attach({ volume: id, id: attachment });
    const cut = () => {
      cuts.push(attachment);
      disk.release();
    };
    const client = { local: false, tls: false, host: 'host' };
    const disk = await world.ended(exports.attach(exportName, { client, contexts: [], cut }));
    return disk;
  };
  const read = async (volumeId = id) => {
    const { volume, release } = await world.ended(other.open(volumeId));
    const seen = Buffer.alloc(block.length);
    await volume.read(0, seen.length, seen, 0).finally(release);
    return seen[0];
  };
  // The cloud grows under a running guest.
  const guest = await connect('root');
  join(holder, other);
  join(other, holder);
  await world.clock.advance(10);
  await guest.device.write(0, block, 0, block.length);
  return { world, holder, other, id, link, guest, connect, cuts, read };
}

describe('a volume that a guest uses at another gateway', () => {
  it('is reported by its holder, and stays there while the holder is unreachable', async () => {
    const { world, other, id, link } = await start();
    const { epoch } = await other.get(id);
    expect(await world.ended(other.report([id]))).toMatchObject({
      isComplete: true,
      volumes: [{ space: { liveBytes: block.length }, connections: [{ attachment: 'root' }] }],
    });
    link.isUp = false;
    expect(await world.ended(other.report([id]))).toMatchObject({
      isComplete: false,
      volumes: [{ durability: 'replicated', space: undefined, connections: [] }],
    });
    expect(await other.get(id)).toMatchObject({ epoch, gateway: 'gateway-1' });
  });

  it('is extended, changed, measured and cloned there', async () => {
    const { world, other, id, guest, read } = await start();
    await other.extend(id, 2 * mib);
    expect(guest.device.sizeBytes).toBe(2 * mib);
    expect(await other.change(id, { retentionS: 60 })).toMatchObject({ gateway: 'gateway-1' });
    expect(await other.usage(id)).toMatchObject({ liveBytes: block.length });
    const clone = await world.ended(
      other.create({ name: 'c', project: 'p', from: { volume: id } }),
    );
    expect(await read(clone.id)).toBe(7);
    await world.ended(other.delete(clone.id));
  });

  it('is neither opened, reverted nor deleted', async () => {
    const { world, other, id } = await start();
    const { id: snapshot } = await world.ended(other.snapshot(id, {}));
    const inUse = { code: 'volume-in-use' };
    await expect(other.open(id)).rejects.toMatchObject(inUse);
    await expect(other.revert(id, { snapshot })).rejects.toMatchObject(inUse);
    await expect(other.delete(id, { cascade: true })).rejects.toMatchObject(inUse);
  });

  it('is handed over after a detach', async () => {
    const { other, id, cuts, read } = await start();
    await other.detach(id, 'root');
    expect(cuts).toEqual(['root']);
    expect(await read()).toBe(7);
  });

  it('has write-back only while the guest is alone', async () => {
    const { world, other, id, guest, connect, cuts } = await start();
    expect(guest.isWriteThrough?.()).toBe(false);
    const second = await connect('second');
    expect([guest.isWriteThrough?.(), second.isWriteThrough?.()]).toEqual([true, true]);
    await other.detach(id, 'second', { force: true });
    await world.clock.advance(10);
    expect(cuts).toEqual(['second']);
    expect(guest.isWriteThrough?.()).toBe(false);
  });
});

describe('a volume whose holder is unreachable', () => {
  it('is neither taken nor released from a host that is connected there', async () => {
    const { world, holder, other, id: volume, link } = await start();
    await other.detach(volume, 'root');
    for (const id of ['live', 'second']) await other.attach({ volume, id });
    await world.ended(other.take({ volume, attachment: 'live' }));
    const { exportName } = await holder.credentials(volume, 'live');
    const options = { client: { local: false, tls: false }, contexts: [], cut() {} };
    await world.ended(volumeExports(holder).attach(exportName, options));
    const duringOutage = <T>(act: () => Promise<T>) => {
      link.isUp = false;
      world.clock.after(500, () => Object.assign(link, { isUp: true }));
      return world.ended(act());
    };
    await expect(
      duringOutage(() => other.take({ volume, attachment: 'second', force: 'idle' })),
    ).rejects.toThrow(withCode('volume-held'));
    expect(await duringOutage(() => other.releaseWriters(volume))).toEqual([]);
  });

  it('is taken from a guest only when that attachment is revoked', async () => {
    const { world, other, id, link, guest, read, cuts } = await start();
    await guest.device.flush();
    link.isUp = false;
    await world.ended(other.detach(id, 'another', { force: true }));
    await expect(read()).rejects.toMatchObject({
      code: 'volume-holder-down',
      facts: { attachment: 'root' },
    });
    await expect(world.ended(other.delete(id))).rejects.toThrow(
      withCode('volume-holder-down', 'a server may still be running'),
    );
    await world.ended(other.detach(id, 'root', { force: true }));
    expect(await read()).toBe(7);
    await expect(guest.device.write(0, block, 0, 512)).rejects.toMatchObject({ code: 'fenced' });
    expect(cuts).toEqual(['root']);
  });

  it('keeps the unflushed writes from before a second client connected', async () => {
    const { link, connect, read } = await start();
    await connect('second');
    link.isUp = false;
    expect(await read()).toBe(7);
  });

  it('is refused with durability local, but can be deleted', async () => {
    const { world, other, id, link, connect, read } = await start();
    await connect('second');
    await setDurability(world, id, 'local');
    link.isUp = false;
    await expect(read()).rejects.toThrow(withCode('volume-holder-down', 'durability local'));
    await world.ended(other.delete(id));
    await expect(other.get(id)).rejects.toMatchObject({ kind: 'missing' });
  });

  it.each([
    ['local', 'volume-missing'],
    ['replicated', 'served'],
  ] as const)(
    'ends the holds if a forced takeover may lose writes: %s',
    async (durability, expected) => {
      const { world, other, id: volume, link } = await start();
      await other.detach(volume, 'root');
      await other.attach({ volume, id: 'mount' });
      await world.ended(other.take({ volume, attachment: 'mount' }));
      const { exportName } = await other.credentials(volume, 'mount');
      await setDurability(world, volume, durability);
      link.isUp = false;
      await world.ended(other.detach(volume, 'another', { force: true }));
      const client = { local: false, tls: false };
      const attached = volumeExports(other).attach(exportName, { client, contexts: [], cut() {} });
      const outcome = attached.then(
        () => 'served',
        ({ code }: Failure) => code,
      );
      expect(await world.ended(outcome)).toBe(expected);
    },
  );

  it('disconnects a client whose detach the holder has missed', async () => {
    const { world, other, id, link, cuts } = await start();
    link.isUp = false;
    await other.detach(id, 'root');
    await world.clock.advance(11_000);
    expect(cuts).toEqual(['root']);
  });
});
