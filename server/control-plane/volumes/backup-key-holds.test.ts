import { expect, onTestFinished, test } from 'vitest';
import type { BackupPlace } from '#block-gateway/backups';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { backupFixture } from '../../../block-gateway/testing/backup-fixture.ts';
import { projects, startSecretCloud } from '../../../core/secret/testing/cloud.ts';
import { holdingBackups } from './backup-key-holds.ts';

const keyId = '9f0b7a64-2a52-4a0e-9b3e-7f2f0d9f4c11';

async function encryptedVolume() {
  const fixture = await backupFixture({ encryption: { keyId, cipher: 'aes-256-xts' } });
  const { id: volume, place, calls: backups } = fixture;
  const cloud = await startSecretCloud();
  onTestFinished(() => cloud.close());
  const keys = cloud.forVolumes;
  await keys.ensure({ id: keyId, name: 'key', projectId: projects.one, userId: 'user-member' });
  await keys.hold(keyId, { kind: 'volumes', id: volume });
  await fixture.write(0, 1);
  const holding = holdingBackups({ backups, keys, machine: () => '', keyIdOf: async () => keyId });
  return {
    ...fixture,
    backUp: (to: BackupPlace = place, passphrase?: string) =>
      holding.create(to, { volume, passphrase }),
    remove: (backup: string) => holding.delete(place, { volume, backups: [backup] }),
    releaseVolume: () => keys.release(keyId, { kind: 'volumes', id: volume }),
    hasKey: async () => (await keys.find(keyId)) !== undefined,
  };
}

test('a key outlives its volume, also during a backup, until the last backup is deleted', async () => {
  const { backUp, hooked, releaseVolume, remove, hasKey } = await encryptedVolume();
  const first = await backUp(hooked(releaseVolume));
  const second = await backUp();
  await remove(second.prefix);
  expect(await hasKey()).toBe(true);
  await remove(first.prefix);
  expect(await hasKey()).toBe(false);
});

test('deleting the backups on one disk keeps the key for another disk at the same path', async () => {
  const { backUp, objects, releaseVolume, remove, hasKey, clock } = await encryptedVolume();
  const [first, second] = [await backUp(), await backUp()];
  const shelved = [...objects];
  objects.clear();
  await clock.advance(1000);
  const other = await backUp();
  await releaseVolume();
  await remove(other.prefix);
  expect(await hasKey()).toBe(true);
  for (const [name, object] of shelved) objects.set(name, object);
  await remove(first.prefix);
  await remove(second.prefix);
  expect(await hasKey()).toBe(false);
});

test('a backup that fails, or has a passphrase, keeps no key', async () => {
  const { backUp, hooked, place, releaseVolume, hasKey } = await encryptedVolume();
  const broken = hooked(() => Promise.reject(new Failure('denied', 'read-only', 'Read-only')));
  await expect(backUp(broken)).rejects.toThrow(withCode('read-only'));
  await backUp(place, 'secret');
  await releaseVolume();
  expect(await hasKey()).toBe(false);
});

test('a backup that fails leaves the key to another that still runs', async () => {
  const { backUp, hooked, releaseVolume, hasKey } = await encryptedVolume();
  const broken = hooked(() => Promise.reject(new Failure('denied', 'read-only', 'Read-only')));
  let meanwhile: Promise<boolean> | undefined;
  const failAnother = async () => {
    await expect(backUp(broken)).rejects.toThrow(withCode('read-only'));
    await releaseVolume();
    return await hasKey();
  };
  await backUp(
    hooked(async () => {
      meanwhile ??= failAnother();
      await meanwhile;
    }),
  );
  expect([await meanwhile, await hasKey()]).toEqual([true, true]);
});
