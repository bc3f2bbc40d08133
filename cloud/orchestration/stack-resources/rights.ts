/**
 * Whose rights a request to another service has. Two users are involved, and it gets only the roles that both have:
 *
 * - the **author**, who wrote the content or the resource's properties. It runs as this user.
 * - the **requester**, who asked for the newest revision (`stack.delegation`). It runs as this user only if the author's delegation has ended.
 */
import { Failure } from '#common';
import type { Delegations, StackCore } from '../core.ts';
import type { Content } from '../stacks/content.ts';
import type { StackRow } from '../tables.ts';
import type { ResourceRecord } from './state.ts';

type Core = Pick<StackCore, 'delegations'>;

/** Marks a delegation that an earlier release stored, and that may not be the author's. It has a member's roles at most. */
const unprovenMark = 'unproven:';

const opened = (delegations: Delegations, stored: string): string =>
  stored.startsWith(unprovenMark)
    ? delegations.memberDelegation(stored.slice(unprovenMark.length))
    : stored;

/** The user of `delegation`, with only the roles that `bound` has too. */
export const limited = ({ delegations }: Core, delegation: string, bound: string): string =>
  delegation === bound
    ? opened(delegations, delegation)
    : delegations.limitDelegation(opened(delegations, delegation), opened(delegations, bound));

/** Whether `delegation` has a role that `other` lacks. */
export const exceeds = (core: Core, delegation: string, other: string): boolean =>
  limited(core, delegation, other) !== opened(core.delegations, delegation);

/** The author of what two users wrote together. */
export const weaker = (core: Core, one: string, other: string): string =>
  exceeds(core, one, other) ? limited(core, other, one) : one;

export const userOf = ({ delegations }: Core, delegation: string): string =>
  delegations.userOfDelegation(opened(delegations, delegation));

export const hasEnded = async ({ delegations }: Core, delegation: string): Promise<boolean> =>
  (await delegations.tokenOf(opened(delegations, delegation))) === undefined;

export const authorOf = (of: { readonly stack: StackRow; readonly content: Content }): string =>
  of.content.author ?? of.stack.inherited_author ?? of.stack.delegation;

/** The author of the properties that a resource has, which an unfinished update has not changed. */
export const authorOfApplied = ({ row, state }: ResourceRecord): string =>
  state.appliedBy ?? row.delegation;

export async function tokenFor(
  core: Core,
  author: string,
  { delegation: requester }: Pick<StackRow, 'delegation'>,
): Promise<string> {
  const token =
    (await core.delegations.tokenOf(limited(core, author, requester))) ??
    (await core.delegations.tokenOf(limited(core, requester, author)));
  if (token !== undefined) return token;
  throw new Failure(
    'denied',
    'delegation-ended',
    'The user who wrote this stack has lost the credential or the roles that it runs with. Update the stack with valid credentials',
    { worded: true },
  );
}
