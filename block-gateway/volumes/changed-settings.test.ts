/** The retention in the head must match those of the open volume. */
import { expect, it } from 'vitest';
import { smallSettings } from '../testing/engine-fixture.ts';
import { type FreezingGateway, Gateways } from '../testing/gateways.ts';
import { bestEffort } from './points.ts';
import type { ChangeVolume } from './service.ts';

const id = '6f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';
const sizeBytes = 4096;

async function sceneOf(terms: ChangeVolume = {}) {
  const gateways = new Gateways({ ...smallSettings, instantMs: 1 });
  const gateway = await gateways.start();
  const { volumes } = gateway;
  await volumes.create({ id, name: 'v', project: 'p', sizeBytes, ...terms });
  return {
    gateways,
    gateway,
    volumes,
    /** Returns a time at which the volume had this content. */
    write: async (byte: number): Promise<number> => {
      const { volume, release } = await volumes.open(id);
      await volume.write(0, Buffer.alloc(sizeBytes, byte), 0, sizeBytes);
      await volume.flush();
      release();
      await gateways.clock.advance(20);
      return gateways.clock.nowUs() / 1000 - 10;
    },
    read: async (atMs?: number, at: FreezingGateway = gateway): Promise<number | undefined> => {
      const opening = at.volumes.openReadOnly(id, atMs === undefined ? undefined : { atMs });
      const point = await gateways.ended(opening);
      const content = Buffer.alloc(sizeBytes);
      await point.volume.read(0, sizeBytes, content, 0);
      await gateways.ended(point.release());
      return content[0];
    },
  };
}

it.each([0, 3600])(
  'a time without retention is rejected (initial retention: %i s)',
  async (retentionS) => {
    const { volumes, write, read } = await sceneOf({ retentionS });
    await write(1);
    await volumes.change(id, { retentionS: 0 });
    const notKept = await write(2);
    await write(3);
    await volumes.change(id, { retentionS: 3600 });
    const kept = await write(4);
    await write(5);

    await expect(read(notKept)).rejects.toMatchObject({ code: 'not-in-retention' });
    expect(await read(kept)).toBe(4);
  },
);

it('a time after a revert is not confused with one before it', async () => {
  const { gateways, volumes, write, read } = await sceneOf({ retentionS: 3600 });
  const revert = (snapshot: string) => gateways.ended(volumes.revert(id, { snapshot }));
  const reopen = async () => {
    (await volumes.open(id)).release();
    await gateways.clock.advance(2 * smallSettings.idleCloseMs);
  };
  await volumes.snapshot(id, { id: 'empty' });
  await write(1);
  await reopen();
  await volumes.snapshot(id, { id: 'written' });
  // Closing gives each content a checkpoint, and both end at the same segment.
  await revert('empty');
  await reopen();
  await revert('written');
  const atMs = gateways.clock.nowUs() / 1000;
  await gateways.clock.advance(10);
  await write(2);
  await reopen();

  expect(await read(atMs)).toBe(1);
});

type Scene = Awaited<ReturnType<typeof sceneOf>>;

const steps = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

/** Enables retention, retrying if needed, and reads at another gateway. */
async function keptAfterChange(scene: Scene, beside?: Promise<unknown>) {
  const { gateways, gateway, volumes, write, read } = scene;
  const terms = { retentionS: 3600 } as const;
  await gateways.ended(Promise.all([beside, bestEffort(() => volumes.change(id, terms))]));
  gateway.failIn(0);
  if ((await volumes.get(id)).retentionS === 0) await gateways.ended(volumes.change(id, terms));
  const atMs = await write(2);
  await write(3);

  const after = await gateways.copy();
  const next = await after.start();
  await after.ended(next.volumes.detach(id, 'none', { force: true }));
  return [await read(undefined, next), await read(atMs, next)];
}

it.each([false, true])(
  'a change that fails at any step is in effect if the head shows it (concurrent change: %s)',
  async (isBeside) => {
    for (const step of steps(24)) {
      const scene = await sceneOf();
      await scene.write(1);
      scene.gateway.failIn(step);
      const rename = () => scene.volumes.change(id, { name: 'new' });
      const kept = await keptAfterChange(scene, isBeside ? bestEffort(rename) : undefined);
      expect(kept, `step ${step}`).toEqual([3, 2]);
    }
  },
);

it.each(steps(6))(
  'a change is in effect when an open overtakes it at step %i',
  async (overtaken) => {
    for (const step of steps(16)) {
      const scene = await sceneOf();
      scene.gateway.waitIn(overtaken, async () => {
        (await scene.volumes.open(id)).release();
        scene.gateway.failIn(step);
      });
      expect(await keptAfterChange(scene), `step ${step}`).toEqual([3, 2]);
    }
  },
);

it.each<ChangeVolume>([{ retentionS: 60 }])(
  '%o is refused while another gateway has the volume open',
  async (terms) => {
    const { gateways, volumes } = await sceneOf();
    await volumes.open(id);
    const other = await gateways.start();

    await expect(other.volumes.change(id, terms)).rejects.toMatchObject({
      code: 'volume-open-elsewhere',
    });
    const same = { name: 'new', retentionS: 0 } as const;
    expect(await other.volumes.change(id, same)).toMatchObject(same);
  },
);
