/**
 * The global registry of bucket names, by which S3 finds a bucket without its account. The first
 * container to register a name owns it. Names that are invalid in S3 are not registered.
 */

import { type Clock, isRecent } from '#common';
import type { StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { nameRef } from '../rows/tables.ts';
import type { Container } from './container-service.ts';

export interface NameRegistry {
  /** Returns the account that owns the name. */
  find(name: string): Promise<string | undefined>;
  /** Registers the name if it is free. Returns the account that owns it. */
  claim(name: string, account: string): Promise<string>;
  /** Does nothing unless the account owns the name. */
  release(name: string, account: string): Promise<void>;
}

/** Returns undefined if the registration has outlived its container. */
export type FindContainer = (account: string, name: string) => Promise<Container | undefined>;

// A younger registration without a container belongs to a creation in progress.
const claimLifeUs = 60_000_000;
const bucketName = /^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$/;

function isSettled(row: StoredRow | undefined, clock: Clock): boolean {
  if (row === undefined) return false;
  return !isRecent(clock, new JsonRow('b', row.meta).number('atUs'), claimLifeUs);
}

function ownerOf(row: StoredRow | undefined): string | undefined {
  return row === undefined ? undefined : new JsonRow('b', row.meta).text('account');
}

export async function findNameOwner({ tables }: ObjectContext, name: string) {
  return bucketName.test(name) ? ownerOf(await tables.get(nameRef(name))) : undefined;
}

export function createNames(context: ObjectContext, findContainer: FindContainer): NameRegistry {
  const { tables, clock } = context;
  const take = async (name: string, account: string, stale: string | undefined) => {
    let owner = account;
    await tables.update(nameRef(name), (present) => {
      const holder = ownerOf(present);
      owner = holder ?? account;
      if (holder !== undefined && (holder !== stale || !isSettled(present, clock))) return 'keep';
      owner = account;
      return jsonRowValue('b', { account, atUs: clock.latestUs() });
    });
    return owner;
  };
  return {
    find: (name) => findNameOwner(context, name),
    claim: async (name, account) => {
      if (!bucketName.test(name)) return account;
      const owner = await retryUnknownOutcome(() => take(name, account, undefined));
      if (owner === account || (await findContainer(owner, name)) !== undefined) return owner;
      // The registration was left by a creation or deletion that crashed halfway.
      return await retryUnknownOutcome(() => take(name, account, owner));
    },
    release: async (name, account) => {
      if (!bucketName.test(name)) return;
      await tables.update(nameRef(name), (present) =>
        ownerOf(present) === account ? 'delete' : 'keep',
      );
    },
  };
}
