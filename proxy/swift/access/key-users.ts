/** The accounts in which a user has held a link, or held or read a temporary URL key. */
import type { Records } from '#objects';
import { listAll } from '../../s3/list-records.ts';

/** docs/formats/credential-record.md */
const recordsOf = (userId: string) => ({ kind: 'key-user', owner: userId });

export const noteKeyUser = (records: Records, userId: string, account: string): Promise<void> =>
  records.put({ ...recordsOf(userId), name: account }, '', { frees: true });

export const accountsOfKeyUser = async (records: Records, userId: string): Promise<string[]> =>
  [...(await listAll(records, recordsOf(userId)))].map(([account]) => account);
