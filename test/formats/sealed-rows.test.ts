/** A replacement of the master key finds each kind of sealed row, as its own module writes it. */

import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import type { KeyChain, MasterSecret } from '#common/crypto/master-keys';
import { StoredKeys } from '#core/secret/stored-keys';
import { LogRows } from '#failover/ring-log/log-rows';
import { createObjectService, objectSettings } from '#objects';
import { backupRecords } from '#replicator/backup/backup-records';
import { RegionStore } from '#replicator/regions/region-store';
import { createMemoryCluster } from '../../objects/testing/memory-cluster.ts';
import { SecretCipher } from '../../proxy/s3/iam/secret-cipher.ts';
import { TargetStore } from '../../proxy/s3/notify/targets/target-store.ts';
import { findStaleRows } from '../../server/data-plane/keys/sealed-rows.ts';

const [former, present] = [Buffer.alloc(24, 7), Buffer.alloc(24, 8)];
const random = seededRandom(1);

test('after resealing, the new key alone opens every kind of row, and the former key none', async () => {
  const cluster = createMemoryCluster(random);
  const { tables } = cluster;
  const open = (secret: MasterSecret) => {
    const parts = {
      ...cluster,
      secret,
      random,
      clock: systemClock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const objects = createObjectService({
      ...parts,
      settings: defaultsOf(objectSettings),
    });
    const { keys, records } = objects;
    return {
      targets: new TargetStore({ ...parts, objects, setting: [] }),
      parts,
      keys,
      records,
      volumeKeys: new StoredKeys('volume-key', parts),
      log: new LogRows(parts),
      backups: backupRecords(records, secret, random),
      iam: new SecretCipher(secret, 'access keys', random),
      shared: new SecretCipher(secret, 'shared IAM', random),
    };
  };
  const iamKey = { kind: 'iam-key', owner: 'AKIA', name: '' };
  const register = { kind: 'iam-register', owner: 'a', name: 'r' };
  const restore = { id: 'r', cursor: '', volumesLeft: 1, failures: { count: 0, examples: [] } };
  const old = open(former);
  const { sealed } = await old.keys.makeKey('k');
  await old.volumeKeys.put('v', { key: Buffer.alloc(32, 1), projectId: 'p' });
  await old.log.write('entry', '1', [Buffer.from('commit')]);
  await old.backups.restore.update(() => restore);
  await old.records.put(iamKey, JSON.stringify({ sealed: old.iam.encrypt('a secret') }));
  await old.records.put(register, old.shared.encrypt('[1]'));
  await (await RegionStore.open(old.parts)).replaceKey(1);
  const target = {
    url: 'https://example.org',
    format: 'amazon',
    projects: [],
    timeoutMs: 1,
  } as const;
  await old.targets.update('t', () => target);
  const readAll = (secret: Buffer) => {
    const site = open(secret);
    const reads: Promise<unknown>[] = [
      site.keys.openKey('k', sealed),
      site.volumeKeys.find('v'),
      site.targets.list(),
      Array.fromAsync(site.log.read('entry', '1')),
      site.backups.restore.find(),
      site.records.find(iamKey).then((text = '') => site.iam.decrypt(JSON.parse(text).sealed)),
      site.records.find(register).then((text = '') => site.shared.decrypt(text)),
      RegionStore.open(site.parts).then(({ own, formerKeys }) => [own, ...formerKeys]),
    ];
    return Promise.all(reads.map((read) => read.catch(() => undefined)));
  };
  const before = await readAll(former);
  expect(before).not.toContain(undefined);

  const chain: KeyChain = [present, former];
  const stale = () =>
    findStaleRows({
      tables,
      random,
      masterKeys: { chain: () => chain },
      async *partitionKeys(isWanted) {
        for (const key of [...cluster.rows.keys()]) {
          const [table = '', partition = ''] = key.split(/\/(.*)/s);
          if (isWanted({ table, partition })) yield { table, partition };
        }
      },
    });
  for await (const row of stale()) await row.reseal();
  expect(await Array.fromAsync(stale())).toEqual([]);
  expect(await readAll(present)).toEqual(before);
  expect(await readAll(former)).toEqual(before.map(() => undefined));
});
