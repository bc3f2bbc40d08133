import { expect, test } from 'vitest';
import { changeHead } from '../../block-gateway/engine/head/head-row.ts';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { newVolumeTestStorage, startVolumeCloud } from '../../core/volume/testing/cloud.ts';
import { gatewayOver } from './gateway-cloud.ts';

test("an older release's volume is marked as explicitly `local` if its type specifies that", async () => {
  const store = new MemoryStore();
  const { volumes, gateway } = await gatewayOver(store);
  const life = { gateway, remains: newVolumeTestStorage() };
  const before = await startVolumeCloud({}, 'sqlite', life);
  const type = { name: 'scratch', extra_specs: { 'pileus:durability': 'local' } };
  await before.call('admin', 'POST', '/types', { volume_type: type });
  const create = async (name: string): Promise<string> =>
    (await before.call('member', 'POST', '/volumes', { volume: { size: 1, volume_type: name } }))
      .body.volume.id;
  const [plain, local] = [await create('__DEFAULT__'), await create('scratch')];
  await before.settled();
  await before.close();
  await changeHead(store.tables, local, ({ durabilityChosen: _new, ...head }) => head);

  const after = await startVolumeCloud({}, 'sqlite', life);
  await after.recordLocalDurability();
  expect(await volumes.get(local)).toMatchObject({ durability: 'local', durabilityChosen: true });
  expect(await volumes.get(plain)).not.toHaveProperty('durabilityChosen');
  await after.close();
  await volumes.close();
  await life.remains.database.remove();
});
