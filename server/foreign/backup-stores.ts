/** Where volume backups go: a folder of this machine, or a container of the object store. */

import * as fs from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import { type BackupStore, backupObjectBytesMax } from '#block-gateway/backups';
import { Failure, isFailure, systemDisk } from '#common';
import type { Container } from '#objects';
import type { ObjectStore } from '../interfaces/storage-calls.ts';

export function folderBackups(root: string): BackupStore {
  const pathOf = (name: string) => {
    const path = resolve(root, name);
    if (path.startsWith(resolve(root) + sep)) return path;
    throw badBackupName(name);
  };
  return {
    async put(name, chunks) {
      const path = pathOf(name);
      await systemDisk.makeDirectory(dirname(path));
      const partial = `${path}.partial`;
      // What an attempt that was cut off left.
      if (await systemDisk.exists(partial)) await systemDisk.remove(partial);
      const file = await systemDisk.open(partial, 'create');
      try {
        await file.write(chunks, 0);
        await file.sync();
      } finally {
        await file.close();
      }
      await systemDisk.rename(partial, path);
      await systemDisk.syncDirectory(dirname(path));
    },
    async get(name) {
      const path = pathOf(name);
      if (!fs.existsSync(path)) throw backupObjectMissing(name);
      const { size } = await fs.promises.stat(path);
      if (size > backupObjectBytesMax) throw backupObjectTooLarge(name);
      return await fs.promises.readFile(path);
    },
    has: (name) => systemDisk.exists(pathOf(name)),
    async delete(name) {
      await fs.promises.rm(pathOf(name), { force: true });
    },
  };
}

/** Objects `<prefix><name>` of a container. */
export function containerBackups(
  objects: ObjectStore,
  container: Container,
  prefix = '',
): BackupStore {
  const refOf = (name: string) => ({ container, name: join(prefix, name) });
  return {
    async put(name, chunks) {
      const body = Buffer.concat(chunks);
      await objects.objects.put({ ...refOf(name), body, length: body.length });
    },
    async get(name) {
      const object = await objects.objects.get(refOf(name));
      if (object.info.size > backupObjectBytesMax) throw backupObjectTooLarge(name);
      const pieces: Buffer[] = [];
      for await (const piece of object.read(0, object.info.size)) pieces.push(piece);
      return Buffer.concat(pieces);
    },
    has: (name) => isFound(() => objects.objects.get(refOf(name))),
    async delete(name) {
      try {
        await objects.objects.delete(refOf(name));
      } catch (error) {
        if (!isFailure(error, 'missing')) throw error;
      }
    },
  };
}

export async function isFound(get: () => Promise<unknown>): Promise<boolean> {
  try {
    await get();
    return true;
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
    return false;
  }
}

export const backupObjectMissing = (name: string): Failure =>
  new Failure(
    'missing',
    'backup-missing',
    `The backup object ${name} does not exist. Check the backup's name and location`,
    { facts: { name }, worded: true },
  );

export const backupObjectTooLarge = (name: string): Failure =>
  new Failure(
    'corrupt',
    'backup-too-large',
    `The object ${name} is too large to be part of a backup. Check the backup's name and location`,
    { facts: { name }, worded: true },
  );

export const badBackupName = (name: string): Failure =>
  new Failure(
    'invalid',
    'bad-backup',
    `The backup name ${name} leads out of its bucket or folder. Use a name without empty, "." or ".." segments`,
    { facts: { name }, worded: true },
  );
