import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { FolderKeys } from '#membership/keys/folder-keys';
import { takeExportedKey } from '#membership/keys/unlock-keys';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import type { ServerContext } from '../../process/context.ts';
import { MasterKeyReplacement, type ReplacementParts } from './master-key-replacement.ts';

test("a data folder that lacks the disks' key replaces no key, and asks for the export", async () => {
  const random = seededRandom(1);
  const cluster = createMemoryCluster(random);
  const open = () => {
    const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-keys-')));
    onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
    fs.mkdirSync(folder.path('secrets'));
    const masterKeys = new FolderKeys({ folder, salt: Buffer.alloc(24, 7) });
    const machine = { membership: { local: new Map() }, members: {} };
    const parts = {
      ...machine,
      folder,
      masterKeys,
      cluster,
      verifier: { partitionKeys: () => [] },
    };
    const context = { random } as ServerContext;
    return {
      folder,
      keys: new MasterKeyReplacement(parts as unknown as ReplacementParts, context),
    };
  };
  const [lost, restored] = [open(), open()];
  const exported = await lost.keys.propose(undefined);
  await lost.keys.replace(exported, undefined);
  expect(await lost.keys.state()).toMatchObject({ generation: 2, pending: undefined });

  await expect(restored.keys.propose(undefined)).rejects.toThrow(withCode('wrong-key'));
  expect((await restored.keys.state()).pending).toContain('up --master-key FILE');
  await takeExportedKey(restored.folder, exported);
  expect(await restored.keys.propose(undefined)).toContain(exported);
});
