import { expect, test } from 'vitest';
import type { NbdOrigin } from '../../nbd/exports.ts';
import type { BlockGatewaySettings } from '../../settings.ts';
import { smallSettings } from '../../testing/engine-fixture.ts';
import { Gateways } from '../../testing/gateways.ts';
import { volumeExports } from '../nbd-exports.ts';
import type { CreateVolume } from '../service.ts';

async function start(request: Partial<CreateVolume>, settings: Partial<BlockGatewaySettings> = {}) {
  const world = new Gateways({ ...smallSettings, idleSealMs: 2000, ...settings });
  const cloud = { machines: 1, disks: 1 };
  const traits = {
    hasSeveralMachines: () => cloud.machines > 1,
    outlastsDisk: () => cloud.disks >= 3,
  };
  const { volumes } = await world.start(traits);
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 20, ...request });
  return { world, cloud, volumes, id };
}

test.each(['machines', 'disks'] as const)(
  'an open volume becomes replicated with three %s, with its earlier writes',
  async (what) => {
    const { world, cloud, volumes, id } = await start({});
    const { volume } = await volumes.open(id);
    await volume.write(0, Buffer.alloc(512, 1), 0, 512).then(() => volume.flush());
    cloud[what] = 3;
    expect((await volumes.get(id)).durability).toBe('local');
    await world.ended(volumes.defaultDurability.apply());
    await volume.write(512, Buffer.alloc(512, 2), 0, 512).then(() => volume.flush());
    const survivors = await world.copy();
    const taken = await survivors.ended((await survivors.start()).volumes.open(id));
    const seen = Buffer.alloc(1024);
    await taken.volume.read(0, 1024, seen, 0);
    expect([seen[0], seen[512]]).toEqual([1, 2]);
  },
);

test.each([
  [{}, {}, 'replicated'],
  [{ durability: 'local' }, { name: 'renamed' }, 'local'],
  [{}, { durability: 'local' }, 'local'],
] as const)(
  'a closed volume created with %j and changed by %j is %s on several machines',
  async (request, change, durability) => {
    const { cloud, volumes, id } = await start(request);
    await volumes.change(id, change);
    cloud.machines = 2;
    expect(await volumes.get(id)).toMatchObject({ durability });
    expect((await volumes.open(id)).volume.head).toMatchObject({ durability });
  },
);

test('a segment that is written and flushed steadily is uploaded after writeBackMs', async () => {
  const { world, volumes, id } = await start({}, { writeBackMs: 3000 });
  const { volume } = await volumes.open(id);
  for (let second = 0; second < 4; second++) {
    await volume.write(second * 512, Buffer.alloc(512, 1), 0, 512).then(() => volume.flush());
    expect(volume.stats().uploadedBytes > 0).toBe(second === 3);
    await world.clock.advance(1100);
  }
});

test.each<[NbdOrigin, 'local' | 'replicated', BlockGatewaySettings['writeThrough'], boolean]>([
  [{ local: false, remote: true }, 'local', 'auto', true],
  [{ local: false, remote: true, host: 'far' }, 'local', 'auto', true],
  [{ local: false }, 'replicated', 'auto', true],
  [{ local: false }, 'local', 'auto', true],
  [{ local: false, host: 'here' }, 'replicated', 'auto', false],
  [{ local: true }, 'replicated', 'auto', false],
  [{ local: true }, 'local', 'always', true],
  [{ local: false, remote: true }, 'replicated', 'never', false],
])(
  'client %j of a %s volume with writeThrough %s: %s',
  async (origin, durability, writeThrough, expected) => {
    const { volumes, id } = await start({ durability }, { writeThrough });
    const { exportName } = await volumes.attach({ volume: id });
    const options = { client: { ...origin, tls: false }, contexts: [], cut: () => {} };
    const disk = await volumeExports(volumes, { isAt: async () => true }).attach(
      exportName,
      options,
    );
    expect(disk.isWriteThrough?.()).toBe(expected);
  },
);
