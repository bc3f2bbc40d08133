/** Owners as listings show them. */

import { ownerId } from '../access/owner-id.ts';
import type { S3Services } from '../context.ts';
import { element, label, wrap } from '../xml/write.ts';

export async function renderOwner(id: string, { findOwner }: S3Services): Promise<string> {
  const owner = await findOwner({ id });
  return element('ID', id) + label('DisplayName', owner?.displayName ?? '');
}

export type OwnerOf = (entry: { readonly owner?: string }) => string;

/** An entry's `Owner`: the bucket's owner, unless another project uploaded the object. */
export async function ownersOf(
  entries: readonly { readonly owner?: string }[],
  account: string,
  services: S3Services,
): Promise<OwnerOf> {
  const others = new Set(entries.flatMap(({ owner }) => (owner === undefined ? [] : [owner])));
  const known = new Map<string, string>();
  for (const id of others) known.set(id, await renderOwner(id, services));
  const own = await renderOwner(ownerId(account), services);
  return ({ owner }) => (owner === undefined ? own : (known.get(owner) ?? own));
}

export async function ownerElementsOf(
  entries: readonly { readonly owner?: string }[],
  account: string,
  services: S3Services,
): Promise<OwnerOf> {
  const inner = await ownersOf(entries, account, services);
  return (entry) => wrap('Owner', inner(entry));
}
