/**
 * The global registry of bucket names, by which S3 finds a bucket without its account. The first
 * container to register a name owns it. Names that are invalid in S3 are not registered.
 *
 * A name is registered before its container exists, and released after that is deleted. A creation
 * in between renews the registration, and the release then leaves it alone.
 */

import { isRecent } from '#common';
import type { RowChange, StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { nameRef } from '../rows/tables.ts';
import type { Container } from './container-service.ts';

export interface NameRegistry {
  /** Returns the account that owns the name. */
  find(name: string): Promise<string | undefined>;
  /** Registers the name if it is free. */
  claim(name: string, account: string): Promise<Claim>;
  /** Call it before the container is deleted, and its result afterwards. */
  prepareRelease(name: string, account: string): Promise<() => Promise<void>>;
}

export interface Claim {
  readonly owner: string;
  /** The owner's container, if it had the name already. */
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
  const take = (name: string, account: string, unused?: string) =>
    retryUnknownOutcome(async (): Promise<Claim> => {
      let owner = account;
      const { changed } = await tables.update(nameRef(name), (present) => {
        owner = ownerOf(present) ?? account;
        if (present === undefined) return jsonRowValue('b', { account, atUs: clock.latestUs() });
        const sinceUs = claimedUs(present);
        if (owner !== unused || (owner !== account && isRecent(clock, sinceUs, claimLifeUs)))
          return 'keep';
        const nowUs = clock.latestUs();
        // A release tells registrations apart by their time.
        return jsonRowValue('b', { account, atUs: nowUs === sinceUs ? nowUs + 1 : nowUs });
      });
      return changed ? { owner: account, isNew: true } : { owner };
    });
  return {
    find: (name) => findNameOwner(context, name),
    claim: async (name, account) => {
      if (!bucketName.test(name)) return { owner: account };
      const first = await take(name, account);
      if (first.isNew) return first;
      const container = await findContainer(first.owner, name);
      if (container !== undefined) return { ...first, container };
      // The registration is that of a creation or deletion that is in progress, or crashed halfway.
      return await take(name, account, first.owner);
    },
    prepareRelease: async (name, account) => {
      const seen = bucketName.test(name) ? await tables.get(nameRef(name)) : undefined;
      return async () => {
        if (seen === undefined || ownerOf(seen) !== account) return;
        const release: RowChange = (present) =>
          present?.meta.equals(seen.meta) ? 'delete' : 'keep';
        await tables.update(nameRef(name), release, { wasRead: true });
      };
    },
  };
}
