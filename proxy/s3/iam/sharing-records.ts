/** The records through which requests and the sharing of IAM between regions inform each other. */

import { type Static, Type } from 'typebox';
import type { Records } from '#objects';
import type { Authenticator, Identity } from '../../authenticator.ts';
import { listAll } from '../list-records.ts';

/** For each actor, the time of its latest write that is known. */
export const Vector = Type.Record(Type.String(), Type.Number());
export type Vector = Static<typeof Vector>;

/** The registers that authorized a request, each with the writes that were in force. */
export const Grounds = Type.Record(Type.String(), Vector);
export type Grounds = Static<typeof Grounds>;

/** In the document of an entity that is shared. Requests preserve it. */
export interface Sharing {
  /** A field whose value has another hash was changed by a request. */
  readonly hashes: Readonly<Record<string, string>>;
  readonly seen: Vector;
  /** The actor and time of changes that may not be in the registers yet. */
  readonly pending?: Readonly<Record<string, readonly [actor: string, atUs: number]>>;
  /** What was appended to the name, because another entity has it in this region. */
  readonly suffix?: string;
}

/** Begins the name of a ground that is a Keystone user's access key, and not a register. */
export const keystoneGround = 'keystone ';

/** Stands for the access key where a token was used. A signature cannot name a key with a slash. */
export const loginGroundOf = ({ userId, projectId }: Identity): string => `/${userId}/${projectId}`;

/** Whether the access key works, or the user of a login still has a role in its project. */
export async function isGroundValid(
  authenticator: Pick<Authenticator, 's3Secret' | 'findUser'>,
  key: string,
): Promise<boolean> {
  const [, userId, projectId] = /^\/([^/]+)\/([^/]+)$/.exec(key) ?? [];
  const found = userId ? authenticator.findUser?.(userId, projectId) : authenticator.s3Secret(key);
  return (await found) !== undefined;
}

const lastChange = { kind: 'iam-change', owner: '', name: 'last' };
const discovery = { kind: 'iam-change', owner: '', name: 'discovered' };
const accounts = { kind: 'iam-account', owner: '' };
const issuers = { kind: 'iam-issuer', owner: '' };
const deletionsOf = (owner: string) => ({ kind: 'iam-deletion', owner });

export class SharingRecords {
  private readonly records: Records;

  constructor(records: Records) {
    this.records = records;
  }

  /** `token` is new each time. A reader that finds the last token unchanged has missed nothing. */
  async noteChange(account: string, token: string): Promise<void> {
    await this.records.put({ ...accounts, name: account }, token, { frees: true });
    await this.records.put(lastChange, token, { frees: true });
  }

  lastChange(): Promise<string | undefined> {
    return this.records.find(lastChange);
  }

  /** The accounts that use IAM, each with the token of its last change. */
  accounts(): Promise<Map<string, string>> {
    return listAll(this.records, accounts);
  }

  /** Whether `accounts` includes the accounts that only an earlier release has changed. */
  async isDiscovered(): Promise<boolean> {
    return (await this.records.find(discovery)) !== undefined;
  }

  noteDiscovered(): Promise<void> {
    return this.records.put(discovery, '');
  }

  /** The absence of a document alone proves no deletion: a listing can miss a renamed document. */
  noteDeletion(account: string, id: string, step: 'begun' | 'done'): Promise<void> {
    return this.records.put({ ...deletionsOf(account), name: id }, step, { frees: true });
  }

  deletions(account: string): Promise<Map<string, string>> {
    return listAll(this.records, deletionsOf(account));
  }

  dropDeletion(account: string, id: string): Promise<void> {
    return this.records.update({ ...deletionsOf(account), name: id }, () => undefined);
  }

  /** The public keys that sign the sessions of other regions, by region ID. */
  issuers(): Promise<Map<string, string>> {
    return listAll(this.records, issuers);
  }

  setIssuer(regionId: string, publicKey: string | undefined): Promise<void> {
    return this.records.update({ ...issuers, name: regionId }, () => publicKey, { frees: true });
  }
}
