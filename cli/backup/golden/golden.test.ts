/** A control plane backup written by release 88e80482. */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { decrypt } from '#common/crypto/encrypted-stream';
import { withCode } from '#common/testing/failures';
import { findCluster } from '#membership/folder/cluster-file';
import { dataFolder } from '#membership/folder/data-folder';
import { BucketBackup } from '../bucket-backup.ts';
import { restoreDeviceLinks } from '../device-links.ts';
import { unpackInto } from '../unpack.ts';
import inBucket from './control-backup-manifest-1.json' with { type: 'json' };

const golden = fs.readFileSync(join(import.meta.dirname, 'control-backup-1.bin'));

test('a backup of version 1 has the database, the secrets and the links to disks', async () => {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-golden-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  await unpackInto(folder.root, decrypt(Readable.from([golden]), 'grüne Wiese'));
  expect(findCluster(folder)?.clusterId).toBe('golden-cluster');
  expect(fs.readFileSync(folder.path('secrets/salt'), 'utf8')).toBe('a secret');
  const database = new DatabaseSync(folder.path('state/pileus.sqlite'));
  expect(database.prepare('SELECT name FROM users').all()).toMatchObject([{ name: 'ada' }]);
  database.close();
  expect(() => restoreDeviceLinks(folder, folder)).toThrow(
    withCode('no-such-folder', 'Device d2 was at /nonexistent/pileus-golden-disk'),
  );
});

test('a manifest names the parts of a backup in a bucket', async () => {
  const objects = new Map([
    ['nightly.00000', Buffer.from(inBucket.manifest, 'latin1')],
    [inBucket.parts[0], golden.subarray(0, 100)],
    [inBucket.parts[1], golden.subarray(100)],
  ]);
  const unused = () => expect.unreachable();
  const get = async (name: string) => objects.get(name) ?? expect.unreachable(name);
  const store = { get, has: unused, put: unused, delete: unused };
  expect(await buffer(new BucketBackup(store, 'nightly', unused).read())).toEqual(golden);
});
