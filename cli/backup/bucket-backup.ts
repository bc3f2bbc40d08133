/**
 * A backup in an S3 bucket (docs/formats/control-backup.md). One PUT of `NAME.00000` replaces the
 * previous backup of that name: the object holds either the whole backup, or the manifest of parts
 * that were uploaded under new names.
 */

import type { S3BackupStore } from '#block-gateway/backup-stores/s3-backups';
import { Failure, isFailure, randomHex, systemRandom } from '#common';

/** Every part but the last has at least this size. */
const partBytes = 8 * 1024 * 1024;
/** Earlier releases report this header as the header of a newer backup. */
const manifestHeader = 'PILEUSCB\x02';

const partName = (prefix: string, index: number): string =>
  `${prefix}.${String(index).padStart(5, '0')}`;

export class BucketBackup {
  private readonly store: S3BackupStore;
  private readonly name: string;
  private readonly warn: (message: string) => void;

  constructor(store: S3BackupStore, name: string, warn: (message: string) => void) {
    this.store = store;
    this.name = name;
    this.warn = warn;
  }

  async write(bytes: AsyncIterable<Buffer>): Promise<void> {
    const obsolete = await this.currentParts();
    const head = await this.uploadParts(bytes);
    // A PUT that fails may still have taken effect, so both sets of parts must stay.
    await this.store.put(partName(this.name, 0), [head]);
    await this.discard(obsolete);
  }

  async *read(): AsyncGenerator<Buffer, void, undefined> {
    const head = await this.store.get(partName(this.name, 0));
    const names = this.parseManifest(head);
    if (names !== undefined) {
      for (const name of names) yield await this.store.get(name);
      return;
    }
    yield head;
    for await (const { bytes } of this.legacyParts(head)) yield bytes;
  }

  /** Returns the content of `NAME.00000`. */
  private async uploadParts(bytes: AsyncIterable<Buffer>): Promise<Buffer> {
    const id = randomHex(systemRandom, 8);
    const uploaded: string[] = [];
    try {
      for await (const part of inParts(bytes)) {
        if (uploaded.length === 0 && part.length < partBytes) return part;
        const name = partName(`${this.name}.${id}`, uploaded.length);
        await this.store.put(name, [part]);
        uploaded.push(name);
      }
    } catch (error) {
      await this.discard(uploaded);
      throw error;
    }
    return Buffer.from(`${manifestHeader}${id} ${uploaded.length}\n`);
  }

  /** The names of the parts, or undefined if `head` is not a manifest. */
  private parseManifest(head: Buffer): string[] | undefined {
    const text = head.toString('latin1', 0, 64);
    if (!text.startsWith(manifestHeader)) return undefined;
    const [, id, count] =
      /^([0-9a-f]{16}) (\d{1,5})\n$/.exec(text.slice(manifestHeader.length)) ?? [];
    if (id === undefined)
      throw new Failure(
        'corrupt',
        'backup-damaged',
        `The backup manifest ${partName(this.name, 0)} is damaged. Use a backup of another name`,
      );
    return Array.from({ length: Number(count) }, (_, at) => partName(`${this.name}.${id}`, at));
  }

  private async currentParts(): Promise<string[]> {
    const head = await this.find(partName(this.name, 0));
    if (head === undefined) return [];
    const names = this.parseManifest(head) ?? [];
    for await (const { name } of this.legacyParts(head)) names.push(name);
    return names;
  }

  /** Earlier releases continued in `NAME.00001` and so on. Decryption detects a missing end. */
  private async *legacyParts(head: Buffer): AsyncGenerator<{ name: string; bytes: Buffer }> {
    for (let index = 1, previous = head; previous.length >= partBytes; index++) {
      const name = partName(this.name, index);
      const bytes = await this.find(name);
      if (bytes === undefined) return;
      yield { name, bytes };
      previous = bytes;
    }
  }

  /** S3 returns 403 for an archived object, and for a missing object without list permission. */
  private async find(name: string): Promise<Buffer | undefined> {
    try {
      return await this.store.get(name);
    } catch (error) {
      if (isFailure(error) && (error.kind === 'missing' || error.facts.status === 403))
        return undefined;
      throw error;
    }
  }

  private async discard(names: readonly string[]): Promise<void> {
    try {
      for (const name of names) await this.store.delete(name);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.warn(
        `The unused parts ${names[0]} to ${names.at(-1)} were not deleted. ${error.sentence}.`,
      );
    }
  }
}

async function* inParts(bytes: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of bytes) {
    chunks.push(chunk);
    length += chunk.length;
    if (length < partBytes) continue;
    yield Buffer.concat(chunks.splice(0));
    length = 0;
  }
  if (length > 0) yield Buffer.concat(chunks);
}
