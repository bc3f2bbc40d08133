/** Restore, reimage and retype leave a volume with its old or its new content, after any crash. */
// @slow
import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { Failure, randomUuid, systemRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import type { OperationRow } from '../../core/operations/record.ts';
import { crashTestWorkflow } from '../../core/operations/testing/crash-test.ts';
import { projects } from '../../core/volume/testing/cloud.ts';
import { bytes, VolumeFixture } from './volume-fixture.ts';

const act = (scene: VolumeFixture, action: object) =>
  scene.begin('POST', `/volumes/${scene.volumeId}/action`, action);

const replacements = {
  restore: {
    byte: bytes.backup,
    begin: (scene: VolumeFixture) =>
      scene.begin('POST', `/backups/${scene.backupId}/restore`, {
        restore: { volume_id: scene.volumeId },
      }),
  },
  reimage: {
    byte: bytes.image,
    begin: (scene: VolumeFixture) => act(scene, { 'os-reimage': { image_id: scene.imageId } }),
  },
  retype: {
    byte: bytes.present,
    begin: (scene: VolumeFixture) =>
      act(scene, { 'os-retype': { new_type: 'safe', migration_policy: 'on-demand' } }),
  },
};
type Kind = keyof typeof replacements;
const kinds: readonly Kind[] = ['restore', 'reimage', 'retype'];

async function replace(scene: VolumeFixture, kind: Kind): Promise<void> {
  await replacements[kind].begin(scene);
  await scene.cloud.settled();
}

async function expectOnly(scene: VolumeFixture, byte: number): Promise<void> {
  expect((await scene.show()).status).toBe('available');
  expect(await scene.read()).toBe(byte);
  expect(scene.contents()).toHaveLength(1);
  expect(await scene.listed()).toEqual([scene.volumeId]);
}

const deleteObjects = (scene: VolumeFixture, ending: string) => {
  const { objects } = scene.remains;
  for (const name of objects.keys()) if (name.endsWith(ending)) objects.delete(name);
};

/** A backup writes its data just before its index. */
const newestPack = ({ remains }: VolumeFixture): string =>
  [...remains.objects.keys()].filter((name) => name.includes('/data/0/')).at(-2) ?? 'none';

/** Runs `then` right after the next content swap. */
function afterSwap(scene: VolumeFixture, then: () => Promise<void>): void {
  const { gateway, volumes } = scene;
  const andThen = async <T>(made: Promise<T>) => {
    await made;
    await then();
    return made;
  };
  gateway.create = (wanted) => andThen(volumes.create(wanted));
  gateway.restore = (request) => andThen(volumes.restore(request));
}

type Reached = (point: string) => void;

/** Tests every third crash point of the controller, or all of them in a thorough run. */
function spreadPoints(shift: number): (reached: Reached) => Reached {
  const stride = casesOf({ usual: 3, all: 1 });
  const points: string[] = [];
  return (reached) => {
    let isDead = false;
    return (point) => {
      if (!points.includes(point)) points.push(point);
      if (!isDead && (points.indexOf(point) + shift) % stride !== 0) return;
      // Throws if the controller dies here, and then at every later point.
      isDead = true;
      reached(point);
      isDead = false;
    };
  };
}

describe.each(kinds)('a %s', (kind) => {
  it('keeps the id and the attachments; snapshots, clones and backups follow the swap', async () => {
    const scene = await VolumeFixture.start();
    const { volumeId, volumes } = scene;
    const { byte } = replacements[kind];
    const cloneOf = async (source: object) =>
      (await scene.ask('POST', '/volumes', { volume: source })).volume.id;
    const before = await cloneOf({ source_volid: volumeId });
    const { exportName } = await volumes.attach({ volume: volumeId, id: 'operator' });
    const disconnected: string[] = [];
    volumes.onDetach((id) => disconnected.push(id));

    await replace(scene, kind);

    expect(disconnected).toEqual([volumeId]);
    expect(await volumes.attachments.authenticate(exportName)).toMatchObject({ volume: volumeId });
    expect(await volumes.find(projects.one, volumeId)).toMatchObject({ id: volumeId });
    const { snapshot } = await scene.ask('POST', '/snapshots', {
      snapshot: { volume_id: volumeId },
    });
    expect(await volumes.listSnapshots(volumeId)).toMatchObject([{ volume: volumeId }]);
    await scene.backUp();
    await scene.write(bytes.later, 8192);
    const incremental = await scene.backUp({ incremental: true });
    expect(incremental).toMatchObject({ status: 'available', is_incremental: true });
    const { restore } = await scene.ask('POST', `/backups/${incremental.id}/restore`, {
      restore: {},
    });
    const after = [await cloneOf({ snapshot_id: snapshot.id }), restore.volume_id, volumeId];
    for (const id of after) expect(await scene.read(id)).toBe(byte);
    expect(await scene.read(restore.volume_id, 8192)).toBe(bytes.later);
    expect(await scene.read(before)).toBe(bytes.present);
    expect((await volumes.usage(volumeId)).liveBytes).toBe(8192);
    await scene.end();
  });

  it('completes after a controller crash at any point', async () => {
    const spread = spreadPoints(kinds.indexOf(kind));
    await crashTestWorkflow(async () => {
      const scene = await VolumeFixture.start();
      await scene.cloud.close();
      return {
        open: (reached) => scene.open(spread(reached)),
        start: async (operations) => {
          await replacements[kind].begin(scene);
          return (await operations.findLatest({ type: 'volume', id: scene.volumeId }))?.id ?? '';
        },
        check: async ({ state }, diedAt) => {
          await scene.open();
          expect({ diedAt, state }).toEqual({ diedAt, state: 'succeeded' });
          await expectOnly(scene, replacements[kind].byte);
        },
        remove: () => scene.end(),
      };
    });
  });

  it('that fails after the swap restores the old content', async () => {
    const scene = await VolumeFixture.start();
    const before = await scene.show();
    afterSwap(scene, () => Promise.reject(new Failure('unreachable', 'no-quorum', 'No quorum')));
    await replace(scene, kind);
    await expectOnly(scene, bytes.present);
    expect(await scene.show()).toEqual(before);
    expect([await scene.messages(), scene.remains.keys.size]).toEqual([['No quorum'], 0]);
    expect(await scene.backUp({ incremental: true })).toMatchObject({ is_incremental: true });
    await scene.end();
  });

  it('keeps a snapshot that was created on the command line', async () => {
    const scene = await VolumeFixture.start();
    await scene.volumes.snapshot(scene.volumeId, { id: 'by-operator' });
    await replace(scene, kind);
    await expectOnly(scene, bytes.present);
    expect(await scene.messages()).toEqual([expect.stringContaining('snapshot=by-operator')]);
    await scene.volumes.deleteSnapshot(scene.volumeId, 'by-operator');
    await scene.end();
  });
});

interface Fault {
  readonly kind: Kind;
  readonly when: string;
  readonly type?: string;
  readonly cause: (scene: VolumeFixture) => unknown;
  readonly says: string;
}

const faults: readonly Fault[] = [
  {
    kind: 'restore',
    when: 'the manifest is gone',
    says: 'was deleted from its container',
    cause: (scene) => deleteObjects(scene, '/manifest'),
  },
  {
    kind: 'restore',
    when: 'an object is gone',
    says: '/data/0/',
    cause: (scene) => deleteObjects(scene, newestPack(scene)),
  },
  {
    kind: 'restore',
    when: 'an object is damaged',
    says: 'is corrupt',
    cause: (scene) => void scene.remains.objects.get(newestPack(scene))?.fill(9, 20),
  },
  {
    kind: 'restore',
    when: 'the target is down',
    says: 'out of reach',
    cause: ({ gateway }) => {
      const away = new Failure('unreachable', 'backup-target-away', 'The target is out of reach');
      gateway.checkBackup = () => Promise.reject(away);
    },
  },
  {
    kind: 'restore',
    when: "the backup's key is gone",
    type: 'safe',
    says: 'key of the backup',
    cause: async (scene) => {
      await act(scene, { 'pileus:rotate-key': {} });
      await scene.cloud.settled();
    },
  },
  {
    kind: 'restore',
    when: 'the store is full',
    says: 'full',
    cause: ({ store }) => {
      const { update } = store.tables;
      const full = new Failure('busy', 'device-full', 'The device is full');
      store.tables.update = async (ref, ...rest) => {
        if (ref.table === 'volume' && (await store.tables.get(ref)) === undefined) throw full;
        return await update(ref, ...rest);
      };
    },
  },
  {
    kind: 'reimage',
    when: 'the image is deleted',
    says: 'no such',
    cause: ({ remains }) => remains.imageVolumes.clear(),
  },
  {
    kind: 'reimage',
    when: "the image's disk is deleted",
    says: 'Volume not found',
    cause: ({ remains, imageId }) => remains.imageVolumes.set(imageId, randomUuid(systemRandom)),
  },
  {
    kind: 'retype',
    when: 'the volume is written to meanwhile',
    says: 'was written to',
    cause: (scene) => {
      const { contents } = scene.gateway;
      scene.gateway.contents = async (volume, snapshot) => {
        await scene.write(bytes.later, 8192);
        return await contents(volume, snapshot);
      };
    },
  },
];

it.each(faults)('a $kind ends and leaves the volume as it was when $when', async (fault) => {
  const scene = await VolumeFixture.start(fault.type);
  await fault.cause(scene);
  const keys = [...scene.remains.keys];
  await replace(scene, fault.kind);
  await expectOnly(scene, bytes.present);
  expect(await scene.messages()).toEqual([expect.stringContaining(fault.says)]);
  expect([...scene.remains.keys]).toEqual(keys);
  expect((await scene.ask('GET', `/backups/${scene.backupId}`)).backup.status).toBe('available');
  await scene.end();
});

it('rolling back a retype whose swap is final keeps the key that the volume needs', async () => {
  const scene = await VolumeFixture.start();
  const { volumeId, volumes, gateway } = scene;
  gateway.create = async (wanted) => {
    await volumes.create(wanted);
    await volumes.settleReplacement(volumeId, wanted.replace?.id ?? '', 'new');
    throw new Failure('conflict', 'replayed', 'The database was restored');
  };
  await replace(scene, 'retype');
  expect([await scene.read(), scene.remains.keys.size]).toEqual([bytes.present, 1]);
  await scene.end();
});

it('a reimage gives content to a volume whose creation failed', async () => {
  const scene = await VolumeFixture.start();
  const { imageId, remains } = scene;
  remains.imageVolumes.clear();
  const { volume } = await scene.ask('POST', '/volumes', {
    volume: { size: 1, imageRef: imageId },
  });
  scene.volumeId = volume.id;
  await replace(scene, 'reimage');
  expect((await scene.show()).status).toBe('error');
  remains.imageVolumes.set(imageId, imageId);
  await replace(scene, 'reimage');
  expect([(await scene.show()).status, await scene.read()]).toEqual(['available', bytes.image]);
  await scene.end();
});

describe('an operation of a release that deleted the old content first', () => {
  /** Stores the operation as that release left it, and resumes it. */
  async function resume(scene: VolumeFixture, kind: Kind, left: Partial<OperationRow>) {
    await scene.cloud.close();
    const dead = Promise.withResolvers<void>();
    await scene.open(() => {
      dead.resolve();
      throw new Failure('closed', 'lease-lost', 'The process has died');
    });
    await replacements[kind].begin(scene);
    await dead.promise;
    const db = scene.cloud.state.db.$extendTables<{ operation: OperationRow }>();
    const open = db.selectFrom('operation').selectAll().where('ended_at_us', 'is', null);
    const { id, input } = await open.executeTakeFirstOrThrow();
    const merged = JSON.stringify({ ...JSON.parse(input), ...JSON.parse(left.input ?? '{}') });
    await db
      .updateTable('operation')
      .set({ ...left, input: merged })
      .where('id', '=', id)
      .execute();
    await scene.cloud.close();
    await (await scene.open()).settled();
  }
  const emptied = (scene: VolumeFixture) => scene.volumes.delete(scene.volumeId, { cascade: true });

  it.each([
    ['restore', 0],
    ['restore', 1],
    ['reimage', 0],
    ['reimage', 1],
  ] as const)('is completed: a %s at step %i', async (kind, step) => {
    const scene = await VolumeFixture.start();
    await emptied(scene);
    await resume(scene, kind, { step, memory: '{"oldCreatedUs":1}' });
    await expectOnly(scene, replacements[kind].byte);
    await scene.end();
  });

  it('ends in an error when its backup is deleted as well', async () => {
    const scene = await VolumeFixture.start();
    await emptied(scene);
    deleteObjects(scene, '/manifest');
    await resume(scene, 'restore', { step: 1 });
    expect((await scene.show()).status).toBe('error_restoring');
    await scene.end();
  });

  it.each([0, 1, 2])('is completed: a retype at step %i', async (step) => {
    const scene = await VolumeFixture.start();
    const { volumeId, volumes } = scene;
    const [copyId, toKeyId] = [randomUuid(systemRandom), randomUuid(systemRandom)];
    if (step > 0) {
      scene.remains.keys.add(toKeyId);
      await volumes.snapshot(volumeId, { id: 'copied' });
      await volumes.create({
        id: copyId,
        name: copyId,
        project: projects.one,
        encryption: { keyId: toKeyId, cipher: 'aes-256-xts' },
        from: { bytes: await scene.gateway.contents(volumeId, 'copied') },
      });
      await emptied(scene);
    }
    const input = JSON.stringify({ copyId, fromKeyId: null, toKeyId });
    await resume(scene, 'retype', { workflow: 'volume.convert', step, input });
    expect(await scene.show()).toMatchObject({ status: 'available', encryption_key_id: toKeyId });
    expect([await scene.read(), await scene.listed()]).toEqual([bytes.present, [volumeId]]);
    await scene.end();
  });
});

describe.each(['__DEFAULT__', 'safe'])('a new or reimaged volume of the type %s', (type) => {
  it.each([false, true])('needs no key but its own (encrypted image: %s)', async (isEncrypted) => {
    const scene = await VolumeFixture.start(type);
    const { volumes, remains, imageId } = scene;
    remains.keys.add('foreign');
    const disk = await volumes.create({
      name: 'uploaded',
      project: 'images',
      sealed: true,
      sizeBytes: 4096,
      from: { stream: Readable.from([Buffer.alloc(4096, bytes.image)]) },
      ...(isEncrypted && { encryption: { keyId: 'foreign', cipher: 'aes-256-xts' } as const }),
    });
    remains.imageVolumes.set(imageId, disk.id);
    const wanted = { size: 1, imageRef: imageId, volume_type: type };
    const { volume } = await scene.ask('POST', '/volumes', { volume: wanted });
    await replace(scene, 'reimage');
    remains.keys.delete('foreign');
    for (const id of [volume.id, scene.volumeId]) {
      expect(await scene.read(id)).toBe(bytes.image);
      const { encryption } = await volumes.get(id);
      expect(encryption?.keyId).toBe((await scene.show(id)).encryption_key_id);
    }
    await volumes.delete(disk.id);
    await scene.end();
  });
});

it('an encrypted clone of a plain volume or snapshot is a copy under its own key', async () => {
  const scene = await VolumeFixture.start();
  const { volumeId, volumes } = scene;
  const { snapshot } = await scene.ask('POST', '/snapshots', { snapshot: { volume_id: volumeId } });
  await scene.write(bytes.later);
  for (const [source, byte] of [
    [{ source_volid: volumeId }, bytes.later],
    [{ snapshot_id: snapshot.id }, bytes.present],
  ] as const) {
    const wanted = { ...source, volume_type: 'safe' };
    const { id } = (await scene.ask('POST', '/volumes', { volume: wanted })).volume;
    const shown = await scene.show(id);
    expect(shown).toMatchObject({ status: 'available', encrypted: true });
    const { encryption, parent } = await volumes.get(id);
    expect([encryption?.keyId, parent]).toEqual([shown.encryption_key_id, undefined]);
    expect(await scene.read(id)).toBe(byte);
  }
  await scene.end();
});

it('a plain backup is encrypted when it is restored into an encrypted type', async () => {
  const scene = await VolumeFixture.start();
  const { backupId, volumes, remains } = scene;
  const create = async (source: object) =>
    (await scene.ask('POST', '/volumes', { volume: { ...source, volume_type: 'safe' } })).volume.id;
  const restoreTo = async (restore: object) =>
    (await scene.ask('POST', `/backups/${backupId}/restore`, { restore })).restore.volume_id;
  const plain = await scene.show(await restoreTo({}));
  expect(plain.encrypted).toBe(false);
  const default_type = { volume_type: 'safe' };
  await scene.cloud.call(
    'admin',
    'PUT',
    `/default-types/${projects.one}`,
    { default_type },
    '3.70',
  );
  const withoutKey = await create({ size: 1 });
  remains.keys.clear();
  const existing = await scene.show(await create({ size: 1 }));
  for (const id of [
    await create({ backup_id: backupId }),
    await restoreTo({}),
    await restoreTo({ volume_id: existing.id }),
    await restoreTo({ volume_id: withoutKey }),
  ]) {
    const shown = await scene.show(id);
    expect(shown).toMatchObject({ status: 'available', volume_type: 'safe', encrypted: true });
    expect((await volumes.get(id)).encryption?.keyId).toBe(shown.encryption_key_id);
    expect(await scene.read(id)).toBe(bytes.backup);
  }
  expect((await scene.show(existing.id)).encryption_key_id).toBe(existing.encryption_key_id);
  // A clone inherits the encryption, whatever its type.
  const volume = { source_volid: existing.id, volume_type: plain.volume_type };
  const { id } = (await scene.ask('POST', '/volumes', { volume })).volume;
  expect((await scene.show(await restoreTo({ volume_id: id }))).encrypted).toBe(true);
  expect(await scene.read(id)).toBe(bytes.backup);
  await scene.end();
});

it('a volume with an inherited key is backed up only once it has its own', async () => {
  const scene = await VolumeFixture.start('safe');
  const plain = (await scene.ask('POST', '/volumes', { volume: { size: 1 } })).volume.id;
  await scene.volumes.delete(plain);
  const { project } = await scene.volumes.get(scene.volumeId);
  await scene.volumes.create({ id: plain, name: 'old', project, from: { volume: scene.volumeId } });
  expect((await scene.backUp({ volume_id: plain })).fail_reason).toContain('Retype');
  const retype = { new_type: 'safe', migration_policy: 'on-demand' };
  await scene.ask('POST', `/volumes/${plain}/action`, { 'os-retype': retype });
  const backup_id = (await scene.backUp({ volume_id: plain })).id;
  const { volume } = await scene.ask('POST', '/volumes', { volume: { backup_id } });
  expect(await scene.read(volume.id)).toBe(bytes.present);
  await scene.end();
});

describe('an incremental backup', () => {
  it.each([
    { when: "its parent's manifest is gone", gone: () => '/manifest', says: 'is a full backup' },
    { when: 'an object of its parent is gone', gone: newestPack, says: 'is damaged' },
    { when: 'the volume has another key', gone: undefined, says: 'is a full backup' },
  ])('is whole when $when', async ({ gone, says }) => {
    const scene = await VolumeFixture.start('safe');
    expect(await scene.backUp({ incremental: true })).toMatchObject({ is_incremental: true });
    if (gone !== undefined) deleteObjects(scene, gone(scene));
    else {
      await act(scene, { 'pileus:rotate-key': {} });
      await scene.cloud.settled();
    }
    await scene.write(bytes.later, 8192);
    const backup = await scene.backUp({ incremental: true });
    expect(backup).toMatchObject({ status: 'available', is_incremental: says === 'is damaged' });
    expect(await scene.messages()).toEqual([expect.stringContaining(says)]);
    const { restore } = await scene.ask('POST', `/backups/${backup.id}/restore`, { restore: {} });
    const found = [await scene.read(restore.volume_id), await scene.read(restore.volume_id, 8192)];
    expect(found).toEqual([bytes.present, bytes.later]);
    await scene.end();
  });
});
