/** The time at which each application credential and trust last obtained a token. */
import { LRUCache } from 'lru-cache';
import { isFailure, messageOf } from '#common';
import { findRow } from '#core/state';
import type { IdentityCore } from './core.ts';
import type { Context } from './rules/context.ts';
import type { Db } from './tables.ts';

/** A process writes a credential's record at most once in this time. */
const everyMs = 600_000;
const notedMax = 1_000;
/**
 * The records are among the records of access keys, which cannot sign with a slash in their name.
 */
const prefix = '/';

export class LoginUses {
  private readonly core: IdentityCore;
  private readonly noted = new LRUCache<string, number>({ max: notedMax });

  constructor(core: IdentityCore) {
    this.core = core;
  }

  /** The login does not wait for the write. */
  note({ applicationCredential, trust }: Context): void {
    const { s3Keys, clock, log } = this.core;
    const id = applicationCredential?.id ?? trust?.id;
    if (id === undefined || clock.monotonicMs() - (this.noted.get(id) ?? -Infinity) < everyMs)
      return;
    this.noted.set(id, clock.monotonicMs());
    void s3Keys
      ?.noteUse(prefix + id, Math.ceil(clock.nowUs() / 1000))
      .catch((error) => log.info({ id }, `a credential's use was not noted: ${messageOf(error)}`));
  }
}

/** Undefined also while the storage is down, since the credential must still be listed. */
export async function findLoginUseMs({ s3Keys, log }: IdentityCore, id: string) {
  return await s3Keys?.findLastUseMs(prefix + id, 0).catch((err: unknown) => {
    if (!isFailure(err, 'unreachable') && !isFailure(err, 'busy')) throw err;
    log.warn({ err, id }, 'the last use of a credential cannot be read');
    return undefined;
  });
}

/** Whether the record is that of an application credential or a trust that still exists. */
export async function isLoginUse(db: Db, name: string): Promise<boolean> {
  if (!name.startsWith(prefix)) return false;
  const row = { id: name.slice(prefix.length) };
  const credential = await findRow(db, 'identity_application_credential', row);
  return (credential ?? (await findRow(db, 'identity_trust', row))) !== undefined;
}
