/** Stores a new resource that counts against the quota of its kind. */
import type { NetworkCore, Tx } from '../core.ts';
import type { Input } from './attributes.ts';
import type { Kind, Kinds, NewDocument } from './documents.ts';

export async function insertCounted<K extends Kind>(
  core: NetworkCore,
  tx: Tx,
  kind: K,
  values: Input,
): Promise<Kinds[K]> {
  const document = await core.insert(tx, kind, { id: core.newId(), ...values } as NewDocument<K>);
  await core.count(tx, kind, document);
  return document;
}
