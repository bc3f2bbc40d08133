/** Checks the user data of a new or rebuilt server. */
import { findUserDataProblem } from '#common/input/cloud-config';
import { refused } from '../failures.ts';

export function checkUserData(base64: string | null | undefined): void {
  const problem = base64 ? findUserDataProblem(Buffer.from(base64, 'base64')) : undefined;
  if (problem !== undefined) throw refused(`cloud-init would not apply the user data: ${problem}.`);
}
