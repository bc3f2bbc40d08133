/** What the steps of a reconciliation use of their region. */
import type { Logger } from '#common';
import type { SecretCipher } from '../secret-cipher.ts';
import type { IamStore } from '../store.ts';
import type { Stored } from './documents.ts';
import { partitionOf } from './documents.ts';
import type { Stamp } from './registers.ts';
import type { RegisterStorage } from './stored-registers.ts';

export interface IamSite extends RegisterStorage {
  readonly store: IamStore;
  /** Encrypts the secrets in the records of access keys. */
  readonly secrets: SecretCipher;
  readonly log: Logger;
  regionName(): string;
  /** Returns a stamp that is later than every earlier stamp. */
  nextStamp(): Stamp;
  identityHome(): 'here' | 'reachable' | 'unreachable';
  peers(): readonly { readonly id: string; readonly isReachable: boolean }[];
  isKeystoneKeyValid(accessKey: string): Promise<boolean>;
  /** Makes this region send the account to the other regions. */
  noteChange(account: string): Promise<void>;
  /** Empties the caches of the request path. */
  forget(): void;
}

/** Compare-and-set of a document; undefined stands for none. False if a request changed it. */
export async function swapDocument(
  { records }: IamSite,
  { account, kind, row }: Pick<Stored, 'kind' | 'row'> & { readonly account: string },
  texts: { readonly from: string | undefined; readonly to: string | undefined },
): Promise<boolean> {
  let isSwapped = false;
  const change = (present: string | undefined) => {
    isSwapped = present === texts.from;
    return isSwapped ? texts.to : present;
  };
  await records.update({ ...partitionOf(kind, account), name: row }, change, { frees: true });
  return isSwapped;
}
