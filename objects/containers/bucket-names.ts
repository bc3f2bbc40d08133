/**
 * The global registry of bucket names, by which S3 finds a bucket without its account. The first
 * container to register a name owns it. Names that are invalid in S3 are not registered.
 *
 * A name is registered before its container exists, and released after the container is deleted.
 *
 * Invariant: a registration stays while a creation may rely on it. A recent registration is
 * released only with the container that it names, and it names no container if several creations
 * may be in progress.
 */

import { isRecent } from '#common';
import type { RowChange, StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { nameRef } from '../rows/tables.ts';
import type { Container } from './container-service.ts';

type Named = Pick<Container, 'account' | 'name' | 'id'>;

export interface NameRegistry {
  /** Returns the account that owns the name. */
  find(name: string): Promise<string | undefined>;
  /** Registers the name if it is free, for a container that is about to be created. */
  claim(container: Named): Promise<Claim>;
  /**
   * Releases the name after the container's deletion, which began at `sinceUs`, by `earliestUs`.
   */
  release(container: Named, sinceUs: number): Promise<void>;
}

export interface Claim {
  readonly owner: string;
  /** The owner's container, if the owner had the name already. */
  readonly container?: Container;
  /** The registration was written, so a container of this name is unlikely to exist. */
  readonly isNew?: true;
}

/** Returns undefined if the registration has outlived its container. */
export type FindContainer = (account: string, name: string) => Promise<Container | undefined>;

// A younger registration without a container belongs to a creation in progress.
const claimLifeUs = 60_000_000;
const bucketName = /^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$/;

const claimedUs = (row: StoredRow): number => new JsonRow('b', row.meta).number('atUs');

function ownerOf(row: StoredRow | undefined): string | undefined {
  return row === undefined ? undefined : new JsonRow('b', row.meta).text('account');
}

export async function findNameOwner({ tables }: ObjectContext, name: string) {
  return bucketName.test(name) ? ownerOf(await tables.get(nameRef(name))) : undefined;
}

export function createNames(context: ObjectContext, findContainer: FindContainer): NameRegistry {
  const { tables, clock } = context;
  /** `unused`: an account that was found to have no container of this name. */
  const take = async ({ account, name, id }: Named, unused?: string): Promise<Claim> => {
    let owner = account;
    const { changed } = await tables.update(nameRef(name), (present) => {
      owner = ownerOf(present) ?? account;
      const taken = { account, atUs: clock.latestUs() };
      if (present === undefined) return jsonRowValue('b', { ...taken, id });
      if (unused === undefined || (owner !== unused && owner !== account)) return 'keep';
      if (!isRecent(clock, claimedUs(present), claimLifeUs))
        return jsonRowValue('b', { ...taken, id });
      return owner === account ? jsonRowValue('b', taken) : 'keep';
    });
    return changed ? { owner: account, isNew: true } : { owner };
  };
  return {
    find: (name) => findNameOwner(context, name),
    claim: async (wanted) => {
      if (!bucketName.test(wanted.name)) return { owner: wanted.account };
      const first = await take(wanted);
      if (first.isNew) return first;
      const container = await findContainer(first.owner, wanted.name);
      if (container !== undefined) return { ...first, container };
      // The registration belongs to a creation or deletion that is in progress, or crashed halfway.
      return await take(wanted, first.owner);
    },
    release: async ({ account, name, id }, sinceUs) => {
      if (!bucketName.test(name)) return;
      const release: RowChange = (present) => {
        if (present === undefined || ownerOf(present) !== account) return 'keep';
        const isItsOwn = new JsonRow('b', present.meta).values.id === id;
        return isItsOwn || claimedUs(present) < sinceUs - claimLifeUs ? 'delete' : 'keep';
      };
      await retryUnknownOutcome(() => tables.update(nameRef(name), release));
    },
  };
}
