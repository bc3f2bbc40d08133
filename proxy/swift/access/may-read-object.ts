/** Applies Swift's read permissions for other services. */

import type { HttpClient } from '#common';
import type { Container } from '#objects';
import { accessRules, type Caller } from '../../access/caller.ts';
import type { AccessParts } from '../../access/explain/bucket-access.ts';
import type { Identity } from '../../authenticator.ts';
import { findForPolicy } from '../../s3/access/bucket-rights.ts';
import { SwiftRefusal } from '../refusal.ts';
import { authorize } from './access.ts';
import { loadAccountRight } from './account-acl.ts';

export interface ObjectReader {
  readonly identity: Identity;
  readonly client?: HttpClient;
}

/** Authorizes like a GET. Without a source, checks read access to the whole account. */
export async function mayReadObject(
  { objects, settings, authenticator, clock }: Omit<AccessParts, 'secret' | 'random'>,
  { identity, client }: ObjectReader,
  account: string,
  source: { readonly container: Container; readonly object: string } | undefined,
): Promise<boolean> {
  const exchange = { headers: {}, peer: client, secure: client?.secure === true };
  const caller: Caller = {
    origin: { exchange, query: new Map(), nowMs: clock.nowUs() / 1000 },
    identity,
    referer: undefined,
    rules: accessRules(settings),
    rights: new Map(),
    accountStates: new Map(),
  };
  try {
    await loadAccountRight(caller, account, { objects, authenticator });
    const info = source && (await findForPolicy(objects, source.container, source.object));
    const object = source && { key: source.object, info };
    authorize(caller, 's3:GetObject', { account, bucket: source?.container, object });
    return true;
  } catch (error) {
    if (error instanceof SwiftRefusal) return false;
    throw error;
  }
}
