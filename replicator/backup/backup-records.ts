/**
 * What the cluster stores about its backups. These rows are in no backup, so a restored cloud
 * writes to no target until it is protected again.
 */

import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, type Random, tryParseJson } from '#common';
import { type MasterSecret, Sealer } from '#common/crypto/master-keys';
import type { Records } from '#objects';
import { Access, BackupSummary, Findings, Plan, Proof } from './schemas.ts';

/** `verify` is the scrub. A prune that is due goes before the scrub, so that the two alternate. */
export const tasks = ['prune', 'verify', 'backup'] as const;
export type Task = (typeof tasks)[number];

const Protection = Type.Object({
  access: Access,
  plan: Plan,
  /** A random ID. The repository names the one cloud that may write to it. */
  writer: Type.String(),
  /** Labels the backups of this writer. Release 0.6 replaces the label whenever it finds damage. */
  epoch: Type.Object({ id: Type.String() }),
  /** How many backups have been asked for besides the schedule. */
  requests: Type.Number(),
  newest: Type.Optional(BackupSummary),
  /** The last run of the scrub, with the damage of what was then the newest backup. */
  proof: Type.Optional(Proof),
  /** When the last run without damage began. */
  provenUs: Type.Optional(Type.Number()),
  prunedUs: Type.Optional(Type.Number()),
  /** When release 0.6 last found damage. It did not record the files. */
  lossUs: Type.Optional(Type.Number()),
  errors: Type.Array(
    Type.Object({
      task: Type.Enum(tasks),
      message: Type.String(),
      atUs: Type.Number(),
      attempts: Type.Number(),
    }),
  ),
});
export type Protection = Static<typeof Protection>;

const Scrub = Type.Object({
  /** The files that were found damaged by reading them. */
  marks: Type.Array(Type.String()),
  /** When the marks became too many. Backups that had begun by then count as damaged. */
  floodedUs: Type.Number(),
  /**
   * The backups with damage. `isWorse` is set unless the oldest backup has all of the same damage.
   */
  damaged: Type.Array(Type.Object({ id: Type.String(), isWorse: Type.Boolean() })),
  /** The last backup for which `damaged` is up to date. A new mark clears this field. */
  checked: Type.String(),
  /** A digest of the damaged files or, if there are none, of the listing of the volumes' data. */
  digest: Type.String(),
  /** The present pass has read this share of the target's `bytes` since `sinceUs`. */
  share: Type.Number(),
  bytes: Type.Number(),
  sinceUs: Type.Number(),
  /** The start of the last complete pass, or 0. */
  wholeSinceUs: Type.Number(),
  /** The time up to which the scrub has read what its schedule requires. */
  pacedUs: Type.Number(),
});
export type Scrub = Static<typeof Scrub>;
export const newScrub: Scrub = Value.Create(Scrub);

/** The newest backup may share the damage that release 0.6 found, and no pass has read it since. */
export const isInDoubt = ({ epoch, newest, lossUs = 0 }: Protection, scrub: Scrub): boolean =>
  newest !== undefined && newest.epoch !== epoch.id && lossUs > scrub.wholeSinceUs;

/** The state that is kept after `backup unprotect`. */
const Former = Type.Object({
  id: Type.String(),
  plan: Plan,
  writer: Type.String(),
  lossUs: Type.Number(),
});

/** The restore of a whole cloud. */
const Restore = Type.Object({
  id: Type.String(),
  /** The key of the last volume that has been tried. */
  cursor: Type.String(),
  /** The keys up to the cursor that the next attempt tries again. */
  deferred: Type.Optional(Type.Array(Type.String())),
  /** When a volume last failed, other than by staying unreadable. */
  deferredUs: Type.Optional(Type.Number()),
  volumesLeft: Type.Number(),
  failures: Findings,
  /** Why the restore of the volumes does not advance. */
  error: Type.Optional(Type.String()),
  /** Whether `error` is an outage, which ends by itself when the target is back. */
  isOutage: Type.Optional(Type.Boolean()),
});
export type Restore = Static<typeof Restore>;

export interface SealedRecord<T> {
  find(): Promise<T | undefined>;
  /** Works like `Records.update`. */
  update(change: (present: T | undefined) => T | undefined): Promise<void>;
}

export interface BackupRecords {
  readonly protection: SealedRecord<Protection>;
  readonly former: SealedRecord<Static<typeof Former>>;
  readonly restore: SealedRecord<Restore>;
  /** The access to a repository, by the repository's ID. Imports use it to read a backup. */
  source(id: string): SealedRecord<Access>;
  scrub(id: string): SealedRecord<Scrub>;
}

/** The records hold keys, so they are encrypted under the master key. */
export function backupRecords(
  records: Records,
  secret: MasterSecret,
  random: Random,
): BackupRecords {
  const sealer = new Sealer(secret, 'backup records', random);
  const sealed = <S extends TSchema>(name: string, schema: S): SealedRecord<Static<S>> => {
    const ref = { kind: 'backup', owner: 'cloud', name };
    const open = (text: string | undefined) => {
      if (text === undefined) return undefined;
      const value = tryParseJson(String(sealer.open(Buffer.from(text, 'base64'), name)));
      if (Value.Check(schema, value)) return value;
      const message = `The backup record ${name} cannot be decoded. Check that all nodes run compatible releases`;
      throw new Failure('invalid', 'row-malformed', message);
    };
    const seal = (value: unknown) => {
      if (value === undefined) return undefined;
      return sealer.seal(JSON.stringify(value), name).toString('base64');
    };
    return {
      find: async () => open(await records.find(ref)),
      // A full cluster is still backed up.
      update: (change) => records.update(ref, (text) => seal(change(open(text))), { frees: true }),
    };
  };
  return {
    protection: sealed('protection', Protection),
    former: sealed('former', Former),
    restore: sealed('restore', Restore),
    source: (id) => sealed(`source ${id}`, Access),
    scrub: (id) => sealed(`scrub ${id}`, Scrub),
  };
}
