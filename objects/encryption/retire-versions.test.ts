import { Buffer } from 'node:buffer';
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { readAll } from '../object-service.contract.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { lockModeField, lockUntilField } from '../versions/version-lock.ts';
import { newestCacheMs } from './key-store.ts';
import { retireVersions } from './retire-versions.ts';

const compliance = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: String(2 ** 52) };
const account = 'AUTH_e';
const how = { kind: 'aws:kms', keyName: 'k', metadata: true } as const;

async function filled() {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const open = () => {
    const settings = defaultsOf(objectSettings);
    const parts = {
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      secret: Buffer.alloc(32, 7),
      settings,
    };
    const opened = createObjectService({ ...cluster, ...parts });
    onTestFinished(() => opened.close());
    return opened;
  };
  const service = open();
  const refs = [];
  for (const [name, system] of Object.entries({ plain: {}, kept: { versioning: 'enabled' } })) {
    const { container } = await service.containers.create({ account, name, system });
    for (const text of name === 'kept' ? ['first', 'second'] : ['only']) {
      const request = { container, name: 'o', body: Buffer.from(text), metadata: { text } };
      const encryption = await service.encryption.forWrite(how);
      const lock = name === 'kept' ? { system: compliance } : {};
      const { info } = await service.objects.put({ ...request, ...lock, encryption });
      refs.push({ container, name: 'o', text, info });
    }
  }
  const { container: before } = await service.containers.create({ account, name: 'late' });
  const write = async (container: typeof before, text: string) => {
    const request = { container, name: 'o', body: Buffer.from(text), metadata: { text } };
    const encryption = await service.encryption.forWrite(how);
    const { info } = await service.objects.put({ ...request, encryption });
    refs.push({ container, name: 'o', text, info });
  };
  await write(before, 'null version');
  const enable = () => ({ system: { versioning: 'enabled' } });
  await write(await service.containers.update(before, enable), 'its successor');
  const { container } = await service.containers.create({ account, name: 'open' });
  const { fields: system } = await service.encryption.forWrite(how);
  const { uploadId } = await service.uploads.create({ container, name: 'u' }, { system });
  const upload = { container, name: 'u', uploadId };
  await service.uploads.putPart({ ...upload, number: 1, body: Buffer.from('part') });
  const slow = await service.encryption.forWrite(how);
  const { version: below } = await service.keys.rotate('k');
  await clock.advance(2 * newestCacheMs);
  async function* accounts() {
    yield account;
  }
  const retire = () => retireVersions(open(), { name: 'k', below, accounts });
  return { cluster, open, refs, upload, slow, retire };
}

test('wherever the job is stopped, the next leaves no object that needs a former version', async () => {
  for (let pages = 0, isWhole = false; !isWhole; pages++) {
    const { cluster, open, refs, upload, retire } = await filled();
    const stopped = retire();
    for (let page = 0; page < pages; page++) isWhole = (await stopped.next()).done === true;
    await Array.fromAsync(retire());
    const [former, newest] = await open().keys.list('k');
    expect([former?.isRetired, newest?.isRetired]).toEqual([true, false]);
    const sort = String(former?.version).padStart(5, '0');
    await cluster.tables.delete({ table: 'object-key', partition: 'k', sort });

    const { objects, uploads, encryption } = open();
    for (const { text, info, ...ref } of refs) {
      const got = await objects.get(ref, { versionId: info.versionId ?? 'null' });
      expect(String(await readAll(got))).toBe(text);
      const { etag, modifiedUs } = info;
      expect(got.info).toMatchObject({ etag, modifiedUs, metadata: { text } });
    }
    expect(
      await encryption.keyOf((await uploads.get(upload)).fields.system, undefined),
    ).toHaveLength(32);
  }
});

test('an upload that outlasts the retirement can be read, and the next one rewraps it', async () => {
  const { open, upload, slow, retire } = await filled();
  await Array.fromAsync(retire());
  const ref = { container: upload.container, name: 'slow' };
  await open().objects.put({ ...ref, body: Buffer.from('late'), encryption: slow });
  expect(String(await readAll(await open().objects.get(ref)))).toBe('late');
  expect((await Array.fromAsync(retire())).filter(Boolean)).toEqual([1]);
});

test('only keys that exist, and those that S3 has by itself, can be named', async () => {
  const { keys } = (await filled()).open();
  for (const name of ['k', 'default', 'alias/aws/s3']) await keys.checkExists(name);
  await expect(keys.checkExists('kk')).rejects.toThrow(
    withCode('encryption-key-missing', 'pileus data-key create kk'),
  );
});
