/** Copies of volume keys in the storage, encrypted with the master key (control-record.md). */

import { Type } from 'typebox';
import { Failure, type Random } from '#common';
import { type MasterSecret, Sealer } from '#common/crypto/master-keys';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import type { KeyCopies, KeyCopy } from './core.ts';

const schema = Type.Object({ projectId: Type.String(), sealed: Type.String() });

export interface StoredKeysParts {
  readonly tables: Rows;
  readonly secret: MasterSecret;
  readonly random: Random;
}

export class StoredKeys implements KeyCopies {
  private readonly records: ControlRecords<typeof schema>;
  private readonly kind: string;
  private readonly sealer: Sealer;

  constructor(kind: 'volume-key' | 'operator-key', { tables, secret, random }: StoredKeysParts) {
    this.records = new ControlRecords(tables, kind, schema);
    this.kind = kind;
    this.sealer = new Sealer(secret, 'volume keys', random);
  }

  async find(id: string): Promise<KeyCopy | undefined> {
    const record = await this.records.find(id);
    if (record === undefined) return undefined;
    const key = this.sealer.open(Buffer.from(record.sealed, 'base64'), this.nameOf(id));
    if (key !== undefined) return { key, projectId: record.projectId };
    const message =
      "A stored volume key cannot be decrypted with this cluster's secret. Restore the secrets folder from a backup of this cloud";
    throw new Failure('corrupt', 'stored-key-unreadable', message, { facts: { id } });
  }

  async put(id: string, { key, projectId }: KeyCopy): Promise<void> {
    const sealed = this.sealer.seal(key, this.nameOf(id)).toString('base64');
    await this.records.put(id, { projectId, sealed });
  }

  delete(id: string): Promise<void> {
    return this.records.delete(id);
  }

  ids(): AsyncIterable<string> {
    return this.records.ids();
  }

  private nameOf(id: string): string {
    return `${this.kind}/${id}`;
  }
}
