/** The stored targets, each a sealed record (docs/formats/notification-targets.md). */

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, type Random, tryParseJson } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import type { ObjectService } from '#objects';
import { SecretCipher } from '../../iam/secret-cipher.ts';
import { listAll } from '../../list-records.ts';
import { secretNames, type TargetDefinition, type TargetSetting } from './definition.ts';

export interface StoredTarget {
  /** Absent if the target was removed while the setting still has it. */
  readonly definition?: TargetDefinition | undefined;
  /** The digest of the entry of `s3.notificationTargets` that was last copied here. */
  readonly setting?: string | undefined;
  /** Nothing else has changed the target since, so the target ends with that entry. */
  readonly followsSetting?: boolean | undefined;
}

export interface KnownTarget extends StoredTarget {
  readonly definition: TargetDefinition;
}

export interface StoreParts {
  readonly objects: Pick<ObjectService, 'records' | 'invalidations'>;
  readonly secret: MasterSecret;
  readonly random: Random;
  /** This machine's `s3.notificationTargets`. */
  readonly setting: readonly TargetSetting[];
}

const partition = { kind: 'notification-target', owner: '' };

const text = Type.Optional(Type.String());
const Row = Type.Object({
  version: Type.Literal(1),
  name: Type.String(),
  setting: text,
  followsSetting: Type.Optional(Type.Boolean()),
  definition: Type.Optional(
    Type.Object({
      url: Type.String(),
      format: Type.Enum(['amazon', 'minio']),
      projects: Type.Array(Type.String()),
      timeoutMs: Type.Number(),
      auditSinceUs: Type.Optional(Type.Number()),
      ...Object.fromEntries(secretNames.map((name) => [name, text])),
    }),
  ),
});

export class TargetStore {
  private readonly parts: StoreParts;
  private readonly cipher: SecretCipher;
  private readonly ofSetting: ReadonlyMap<string, KnownTarget>;

  constructor(parts: StoreParts) {
    this.parts = parts;
    this.cipher = new SecretCipher(parts.secret, 'notification targets', parts.random);
    this.ofSetting = new Map(
      parts.setting.map(({ name, definition }) => {
        const setting = hash('sha256', JSON.stringify(definition));
        return [name, { definition, setting, followsSetting: true }];
      }),
    );
  }

  /** By name. */
  async list(): Promise<Map<string, KnownTarget>> {
    const rows = await this.rows();
    const all = new Map<string, KnownTarget>();
    for (const name of new Set([...rows.keys(), ...this.ofSetting.keys()].sort())) {
      const { definition, ...source } = this.inForce(name, rows.get(name)) ?? {};
      if (definition !== undefined) all.set(name, { ...source, definition });
    }
    return all;
  }

  /** Atomic. `change` may run again, throws to refuse, and returns undefined to remove. */
  async update(
    name: string,
    change: (present: TargetDefinition | undefined) => TargetDefinition | undefined,
  ): Promise<void> {
    await this.write(name, (row) => {
      const { definition: present, setting } = this.inForce(name, row) ?? {};
      const definition = change(present);
      return (definition ?? setting) === undefined ? undefined : { definition, setting };
    });
  }

  /** Stores what has changed in the setting since a start last did this. */
  async copySetting(): Promise<void> {
    const rows = await this.rows();
    for (const name of new Set([...rows.keys(), ...this.ofSetting.keys()])) {
      const entry = this.ofSetting.get(name);
      const next = (row: StoredTarget | undefined): StoredTarget | undefined => {
        if (row?.setting === entry?.setting) return row;
        if (entry !== undefined) return entry;
        // The digest stays, or a member that still has the entry would treat the entry as new.
        return row?.definition && !row.followsSetting ? row : undefined;
      };
      if (!isDeepStrictEqual(next(rows.get(name)), rows.get(name))) await this.write(name, next);
    }
  }

  /**
   * Where members' settings differ, each member uses its own, whatever another member's start has
   * stored.
   */
  private inForce(name: string, row: StoredTarget | undefined): StoredTarget | undefined {
    return row === undefined || row.followsSetting ? (this.ofSetting.get(name) ?? row) : row;
  }

  private async rows(): Promise<Map<string, StoredTarget>> {
    const texts = await listAll(this.parts.objects.records, partition);
    return new Map([...texts].map(([name, sealed]) => [name, this.open(name, sealed)]));
  }

  private async write(
    name: string,
    change: (row: StoredTarget | undefined) => StoredTarget | undefined,
  ): Promise<void> {
    const { records, invalidations } = this.parts.objects;
    const replace = (sealed: string | undefined) => {
      const next = change(sealed === undefined ? undefined : this.open(name, sealed));
      return next && this.cipher.encrypt(JSON.stringify({ version: 1, name, ...next }));
    };
    // The correction of a target lets its backlog drain, so full disks must accept the correction.
    await records.update({ ...partition, name }, replace, { frees: true });
    const news = { account: '', isTargets: true } as const;
    // With a single worker, `announce` reaches only the other nodes.
    await Promise.all([invalidations.receive(news), invalidations.announce(news)]);
  }

  private open(name: string, sealed: string): StoredTarget {
    const row = tryParseJson(this.cipher.decrypt(sealed) ?? '');
    if (Value.Check(Row, row) && row.name === name) {
      const { version: _version, name: _name, ...target } = row;
      return target;
    }
    const message = `The stored target ${name} cannot be decoded. Check that all machines run compatible releases`;
    throw new Failure('corrupt', 'row-malformed', message);
  }
}
