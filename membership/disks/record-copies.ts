/**
 * The encrypted copy of the cluster record on each data disk (docs/formats/record-copy.md). With
 * the master key, any one copy has all keys and settings of the cluster.
 */

import { hash, hkdfSync } from 'node:crypto';
import { join } from 'node:path';
import {
  decryptGcm,
  encryptGcm,
  gcmNonceBytes,
  KeyedLocks,
  type Logger,
  messageOf,
  type Random,
  replaceWhole,
} from '#common';
import { unlessHung } from '#common/system/unless-hung';
import type { ServiceSet } from '../endpoints.ts';
import type { DataFolder, FolderAccess } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import type { FolderKeys } from '../keys/folder-keys.ts';
import { type ClusterRecord, decodeRecord, encodeRecord } from '../record/cluster-record.ts';
import { isNewer, type RecordState } from '../record/replicated-record.ts';
import { ifReadable } from './block-devices.ts';
import { findDisk } from './disk-identity.ts';

export interface RecordCopy {
  readonly only: ServiceSet;
  readonly state: RecordState<ClusterRecord>;
}

export const recordCopyFile = 'record.enc';
const anyCopyFile = /^record(-[0-9a-f]{16})?\.enc$/;
const magic = Buffer.from('pileus-record-copy 1\n');

const keyOf = (masterKey: Buffer) =>
  Buffer.from(hkdfSync('sha256', masterKey, '', 'pileus record copy', 32));

export function encodeRecordCopy({ only, state }: RecordCopy, masterKey: Buffer, random: Random) {
  const content = Buffer.from(`${only}\n${encodeRecord(state)}`);
  const nonce = random.bytes(gcmNonceBytes);
  return Buffer.concat([magic, encryptGcm(keyOf(masterKey), content, { nonce, aad: magic })]);
}

/** Undefined if the copy is corrupt, of a newer release, or has another key. */
export function decodeRecordCopy(bytes: Buffer, keys: readonly Buffer[]): RecordCopy | undefined {
  if (!bytes.subarray(0, magic.length).equals(magic)) return undefined;
  const text = keys
    .values()
    .map((key) => decryptGcm(keyOf(key), bytes.subarray(magic.length), magic)?.toString())
    .find((opened) => opened !== undefined);
  if (text === undefined) return undefined;
  const state = decodeRecord(text.slice(text.indexOf('\n') + 1), recordCopyFile);
  return { only: text.startsWith('storage\n') ? 'storage' : 'all', state };
}

/** Includes the copies that former master keys have encrypted. */
export async function readRecordCopies({ files }: FolderAccess, paths: readonly string[]) {
  const read = async (path: string) => {
    const names = (await ifReadable(files.promises.readdir(path))) ?? [];
    const copies = names.filter((name) => anyCopyFile.test(name));
    return Promise.all(copies.map((name) => ifReadable(files.promises.readFile(join(path, name)))));
  };
  return (await Promise.all(paths.map(read))).flat().filter((bytes) => bytes !== undefined);
}

export function readCurrentCopy({ files, clock }: FolderAccess, path: string) {
  const read = () => ifReadable(files.promises.readFile(join(path, recordCopyFile)));
  return unlessHung(path, read, clock);
}

/** An empty copy stands for a master key that had no copy. */
export function keepFormerCopy({ disk }: FolderAccess, path: string, copy: Buffer): Promise<void> {
  return replaceWhole(disk, join(path, `record-${hash('sha256', copy).slice(0, 16)}.enc`), copy);
}

export function newestCopy(copies: readonly (RecordCopy | undefined)[]): RecordCopy | undefined {
  let newest: RecordCopy | undefined;
  for (const copy of copies)
    if (copy && (!newest || isNewer(copy.state.committed, newest.state.committed))) newest = copy;
  return newest;
}

export interface RecordCopiesParts {
  readonly folder: DataFolder;
  readonly masterKeys: FolderKeys;
  readonly random: Random;
  readonly log: Logger;
}

/** Writes in the background, so that no data disk delays an election. */
export class RecordCopies {
  private readonly parts: RecordCopiesParts;
  private readonly locks = new KeyedLocks();
  /** By device: the disk and the entry of its copy. */
  private readonly written = new Map<number, string>();

  constructor(parts: RecordCopiesParts) {
    this.parts = parts;
  }

  /**
   * `marks` has the devices in use. Returns how many of them have the copy. A write that fails is
   * repeated by the next call.
   */
  async write(copy: RecordCopy, marks: ReadonlyMap<number, string>): Promise<number> {
    const { folder, log, masterKeys } = this.parts;
    // Invariant: a former key opens no copy that contains the key's successor.
    const { committed, accepted } = copy.state;
    const masterKey = masterKeys.findKeyOfRecord(Object.keys(committed.value.files));
    const isPending = masterKeys.findKeyOfRecord(Object.keys(accepted.value.files)) !== masterKey;
    if (masterKey === undefined || isPending) return 0;
    const { term, serial } = committed;
    const versionOf = (mark: string) => `${mark} ${term} ${serial}`;
    const writeOne = async ([id, mark]: readonly [number, string]) => {
      const [device, version] = [deviceName(id), versionOf(mark)];
      if (this.written.get(id) === version) return;
      const path = folder.path('devices', device);
      // An unmounted disk leaves an empty folder, which must stay empty.
      if ((await findDisk(folder, path))?.mark !== mark) return;
      const write = () =>
        this.locks.within(device, async () => {
          if (!this.written.get(id)) await this.keepForeign(path);
          const bytes = encodeRecordCopy(copy, masterKey, this.parts.random);
          await replaceWhole(folder.disk, join(path, recordCopyFile), bytes);
          this.written.set(id, version);
        });
      await unlessHung(path, write, folder.clock).catch((error: unknown) => {
        if (this.written.get(id) !== '')
          log.warn(
            { device },
            `could not copy the cluster record to the device: ${messageOf(error)}`,
          );
        this.written.set(id, '');
      });
    };
    await Promise.all([...marks].map(writeOne));
    return [...marks].filter(([id, mark]) => this.written.get(id) === versionOf(mark)).length;
  }

  /** Keeps a copy that no known key opens, because its key may still be found. */
  private async keepForeign(path: string): Promise<void> {
    const { folder, masterKeys } = this.parts;
    const present = await ifReadable(folder.files.promises.readFile(join(path, recordCopyFile)));
    if (present !== undefined && decodeRecordCopy(present, masterKeys.chain('fresh')) === undefined)
      await keepFormerCopy(folder, path, present);
  }
}
