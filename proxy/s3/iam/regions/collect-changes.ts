/**
 * Converts what requests have changed in the documents into writes of registers:
 *
 *  1. The changed fields are stamped in the document itself, by compare-and-set. A request that
 *     changes a field again, even back to its former value, thus gets a later stamp.
 *  2. The stamped fields are merged into the registers, which is idempotent.
 *
 * `write-documents.ts` removes the stamps.
 */
import { inParallel } from '#common';
import type { Vector } from '../sharing-records.ts';
import { fieldsOf, hashesOf, type Resolve, resolverOf, type Stored } from './documents.ts';
import type { Creation, KeyValue } from './entities.ts';
import { type IamSite, swapDocument } from './iam-site.ts';
import { keystoneKeyOf, knownKeys, type OriginValue, originsIn } from './key-origins.ts';
import { beginReview } from './key-reviews.ts';
import { entityOf, type NamedRegister, type Stamp, writeOver } from './registers.ts';
import { type StoredRegisters, writesInFlightMax } from './stored-registers.ts';

export interface AccountState {
  readonly account: string;
  readonly documents: readonly Stored[];
  /** The notes of deletions by ID. They were read after the documents. */
  readonly deletions: ReadonlyMap<string, string>;
  /** The registers, which are read last. */
  readonly registers: StoredRegisters;
}

export interface Collected {
  readonly documents: readonly Stored[];
  /** The IDs of entities that a request changed meanwhile, and that have uncollected changes. */
  readonly busy: ReadonlySet<string>;
}

interface Change {
  readonly name: string;
  readonly stamp: Stamp;
  readonly value: unknown;
  readonly seen?: Vector;
}

export async function collectChanges(site: IamSite, state: AccountState): Promise<Collected> {
  const { account, registers, deletions } = state;
  const resolve = resolverOf(account, state.documents);
  const documents: Stored[] = [];
  const busy = new Set<string>();
  const changes: Change[] = [];
  await inParallel(state.documents, writesInFlightMax, async (read) => {
    const stamped = await stampChanges(site, account, read, resolve);
    documents.push(stamped ?? read);
    if (stamped === undefined) busy.add(read.document.id);
    else changes.push(...(await changesOf(site, state, stamped, resolve)));
  });
  const present = new Set(documents.map(({ document }) => document.id));
  const deleted = [...deletions].filter(([id, step]) => step === 'done' || !present.has(id));
  for (const [id] of deleted)
    if (!registers.isDeleted(id))
      changes.push({ name: `${id} deleted`, stamp: site.nextStamp(), value: true });
  await storeChanges(site, registers, changes);
  for (const [id] of deleted) await site.store.sharing.dropDeletion(account, id);
  return { documents, busy };
}

/** Undefined if a request has changed the document since it was read. */
async function stampChanges(
  site: IamSite,
  account: string,
  stored: Stored,
  resolve: Resolve,
): Promise<Stored | undefined> {
  const { shared = { hashes: {}, seen: {} } } = stored.document;
  const hashes = hashesOf(fieldsOf(stored.document, resolve));
  const before: Readonly<Record<string, string>> = shared.hashes;
  const changed = Object.keys({ ...before, ...hashes }).filter((at) => before[at] !== hashes[at]);
  if (changed.length === 0) return stored;
  const pending = { ...shared.pending };
  const [actor, atUs] = site.nextStamp();
  for (const field of changed) {
    // Keeping the actor orders the two writes, also if another process still stores the first.
    const [earlier = actor, earlierUs = 0] = pending[field] ?? [];
    pending[field] = [earlier, Math.max(atUs, earlierUs + 1)];
  }
  const document = { ...stored.document, shared: { ...shared, hashes, pending } };
  const text = JSON.stringify(document);
  const isSwapped = await swapDocument(
    site,
    { ...stored, account },
    { from: stored.text, to: text },
  );
  return isSwapped ? { ...stored, text, document } : undefined;
}

async function changesOf(
  site: IamSite,
  { account, registers }: AccountState,
  { kind, document }: Stored,
  resolve: Resolve,
): Promise<Change[]> {
  const { id, createdMs, shared } = document;
  if (shared?.pending === undefined) return [];
  const fields = fieldsOf(document, resolve);
  const changes: Change[] = [];
  for (const [field, stamp] of Object.entries(shared.pending)) {
    const value = fields.get(field) ?? null;
    const change = { name: `${id} ${field}`, stamp, value, seen: shared.seen };
    const isCreation = value !== null && (field === 'entity' || field.startsWith('key/'));
    if (!isCreation) changes.push(change);
    // A creation is written once, so that nothing revives a deleted key.
    else if (registers.all.has(change.name)) continue;
    else if (field !== 'entity') changes.push(...(await keyChanges(site, account, change)));
    else {
      const creation: Creation = { kind, createdMs, region: site.regionName() };
      changes.push({ ...change, value: creation });
    }
  }
  return changes;
}

async function keyChanges(site: IamSite, account: string, change: Change): Promise<Change[]> {
  const id = change.name.slice(change.name.indexOf('/') + 1);
  const stored = await site.store.findKey(id);
  const secret = stored && site.secrets.decrypt(stored.sealed);
  // The key has been deleted since the document was read.
  if (stored === undefined || secret === undefined) return [];
  const chosen = stored.chosen && { accessKey: stored.chosen.accessKey };
  const value: KeyValue = { createdMs: Number(change.value), secret, ...chosen };
  if (stored.grounds === undefined) return [{ ...change, value }];
  const origin: OriginValue = {
    user: entityOf(change.name),
    grounds: stored.grounds,
    wasCutOff: site.identityHome() === 'unreachable',
  };
  const keystoneKey = keystoneKeyOf(origin);
  const heard = heardAtCreation(site, stored.wasAlone === true);
  if (keystoneKey !== undefined && heard !== undefined)
    await beginReview(site, id, { account, user: origin.user, keystoneKey, heard });
  return [
    { name: `${id} origin`, stamp: change.stamp, value: origin },
    { ...change, value },
  ];
}

/** The IDs of the regions whose revocations were known. Undefined if none can have been missed. */
function heardAtCreation(site: IamSite, wasAlone: boolean): string[] | undefined {
  const home = site.identityHome();
  if (wasAlone && home !== 'here') return [];
  const peers = site.peers();
  const heard = peers.flatMap(({ id, isReachable }) => (isReachable ? id : []));
  return home === 'reachable' || heard.length === peers.length ? undefined : heard;
}

/** Origins are stored first, so that no key is shared without its origin. */
async function storeChanges(
  { store }: IamSite,
  registers: StoredRegisters,
  changes: readonly Change[],
): Promise<void> {
  if (changes.length === 0) return;
  const isOrigin = ({ name }: Change) => name === `${entityOf(name)} origin`;
  const write = ({ name, stamp, ...rest }: Change, knew?: Vector): NamedRegister => [
    name,
    writeOver(registers.all.get(name), stamp, { ...rest, knew }),
  ];
  const isNew = ({ name, stamp: [actor, atUs] }: Change) =>
    (registers.all.get(name)?.[actor]?.atUs ?? 0) < atUs;
  const origins = changes.filter(isOrigin);
  await registers.merge(origins.filter(isNew).map((change) => write(change)));
  const knewOf = knownKeys(originsIn(registers.all));
  const others = changes.filter((change) => !isOrigin(change) && isNew(change));
  await registers.merge(others.map((change) => write(change, knewOf(change.name))));
  // From now on, the keys that this key creates refer to it instead of inheriting its grounds.
  await inParallel(origins, writesInFlightMax, ({ name }) =>
    store.changeKey(entityOf(name), ({ grounds: _, wasAlone: __, ...key }) => key),
  );
}
