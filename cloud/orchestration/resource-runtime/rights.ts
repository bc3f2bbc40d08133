/**
 * The rights of a request to another service. It gets only the roles that both users have:
 *
 * - The **author** wrote the content or the resource's properties. The request runs as this user.
 * - The **requester** started the newest revision (`stack.delegation`). The request runs as this
 *   user only if the author's delegation has ended.
 */
import { Failure } from '#common';
import type { Content, Delegations, StackCore } from '../core.ts';
import type { StackRow } from '../tables.ts';
import type { ResourceRecord } from './resource-record.ts';

type Core = Pick<StackCore, 'delegations'>;

/** Marks a delegation of an earlier release, which may not be the author's. Member roles only. */
const unprovenMark = 'unproven:';

const opened = (delegations: Delegations, stored: string): string =>
  stored.startsWith(unprovenMark)
    ? delegations.memberDelegation(stored.slice(unprovenMark.length))
    : stored;

export const limitedDelegation = (
  { delegations }: Core,
  delegation: string,
  bound: string,
): string =>
  delegation === bound
    ? opened(delegations, delegation)
    : delegations.limitDelegation(opened(delegations, delegation), opened(delegations, bound));

/** Whether `delegation` has a role that `other` lacks. */
export const hasMoreRoles = (core: Core, delegation: string, other: string): boolean =>
  limitedDelegation(core, delegation, other) !== opened(core.delegations, delegation);

export const commonAuthor = (core: Core, one: string, other: string): string =>
  hasMoreRoles(core, one, other) ? limitedDelegation(core, other, one) : one;

export const userOf = ({ delegations }: Core, delegation: string): string =>
  delegations.userOfDelegation(opened(delegations, delegation));

export const hasEnded = async ({ delegations }: Core, delegation: string): Promise<boolean> =>
  (await delegations.tokenOf(opened(delegations, delegation))) === undefined;

export const authorOf = (of: { readonly stack: StackRow; readonly content: Content }): string =>
  of.content.author ?? of.stack.inherited_author ?? of.stack.delegation;

/** The author of the applied properties, which an unfinished update has not changed. */
export const authorOfApplied = ({ row, state }: ResourceRecord): string =>
  state.appliedBy ?? row.delegation;

export async function tokenFor(
  core: Core,
  author: string,
  { delegation: requester }: Pick<StackRow, 'delegation'>,
): Promise<string> {
  const token =
    (await core.delegations.tokenOf(limitedDelegation(core, author, requester))) ??
    (await core.delegations.tokenOf(limitedDelegation(core, requester, author)));
  if (token !== undefined) return token;
  throw new Failure(
    'denied',
    'delegation-ended',
    'The user who wrote this stack has lost the credential or the roles that it runs with. Update the stack with valid credentials',
    { worded: true },
  );
}
