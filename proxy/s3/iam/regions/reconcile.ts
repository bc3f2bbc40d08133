/**
 * Reconciles the documents and the registers of one account. Any member may run it at any time,
 * and a crash at any point is repaired by the next run.
 *
 *  1. The changes that requests made become writes of registers.
 *  2. The registers of another region are merged.
 *  3. Keys that were obtained with a revoked permission are deactivated.
 *  4. The documents are rewritten.
 */
import { accountNumber } from '../../access/account-number.ts';
import { ownerId } from '../../access/owner-id.ts';
import { collectChanges } from './collect-changes.ts';
import { readDocuments } from './documents.ts';
import type { IamSite } from './iam-site.ts';
import {
  endingWrites,
  type KeyOrigin,
  keysToEnd,
  keystoneKeyOf,
  originsIn,
} from './key-origins.ts';
import { logEnded } from './key-reviews.ts';
import type { NamedRegister, Registers } from './registers.ts';
import { StoredRegisters } from './stored-registers.ts';
import { DocumentWriter } from './write-documents.ts';

export interface Reconciled {
  readonly registers: Registers;
  /** How many registers changed in steps 2 and 3. */
  readonly merged: number;
  /** False if requests kept changing documents, which may then differ from the registers. */
  readonly isSettled: boolean;
}

const passesMax = 4;

export async function reconcile(
  site: IamSite,
  account: string,
  incoming: readonly NamedRegister[],
): Promise<Reconciled> {
  let merged = 0;
  for (let pass = 1; ; pass++) {
    const documents = await readDocuments(site, account);
    const deletions = await site.store.sharing.deletions(account);
    const registers = await StoredRegisters.load(site, account);
    const collected = await collectChanges(site, { account, documents, deletions, registers });
    const count = await receive(site, { account, registers }, incoming);
    if (count > 0) await site.noteChange(account);
    merged += count;
    const isSettled = await new DocumentWriter(site, account, registers, collected).write();
    if (isSettled || pass === passesMax) return { registers: registers.all, merged, isSettled };
  }
}

async function receive(
  site: IamSite,
  { account, registers }: { readonly account: string; readonly registers: StoredRegisters },
  incoming: readonly NamedRegister[],
): Promise<number> {
  let count = 0;
  const end = async (origin: KeyOrigin) => {
    for (const write of endingWrites(origin, site.nextStamp()))
      count += await registers.merge([write]);
    logEnded(site, account, origin.key);
  };
  if (registers.all.size === 0 && incoming.length > 0) {
    await site.noteChange(account);
    await site.store.noteNumber(accountNumber(ownerId(account)), ownerId(account));
  }
  // A key that arrives with its ending has been judged, and may have been activated again.
  const arriving = new Set(incoming.map(([name]) => name));
  for (const origin of originsIn(incoming.filter(([name]) => !registers.all.has(name))))
    if (!arriving.has(`${origin.key} ended`) && (await hasRevokedKeystoneKey(site, origin)))
      await end(origin);
  const received = await registers.merge(incoming);
  for (let keys = keysToEnd(registers.all); keys.length > 0; keys = keysToEnd(registers.all))
    for (const origin of keys) await end(origin);
  return count + received;
}

/**
 * Identity's home decides this when the key first arrives: until then it could not know the key.
 */
async function hasRevokedKeystoneKey(site: IamSite, origin: KeyOrigin): Promise<boolean> {
  if (!origin.wasCutOff || site.identityHome() !== 'here') return false;
  const key = keystoneKeyOf(origin);
  return key !== undefined && !(await site.isKeystoneKeyValid(key));
}
