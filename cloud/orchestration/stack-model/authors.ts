/** Determines a revision's author. Only a full update gets all of its caller's roles. */
import type { StackCaller } from '../caller.ts';
import type { Content, StackCore, Tx } from '../core.ts';
import {
  authorOf,
  hasEnded,
  hasMoreRoles,
  limitedDelegation,
  tokenFor,
  userOf,
} from '../resource-runtime/rights.ts';
import type { StackRow } from '../tables.ts';
import { contentOf, persistentContent } from './content.ts';
import type { StackRequest } from './request.ts';
import { findStack, type StackRevision, stackRevisionOf } from './view.ts';

/** The author of a PATCH or a restore. It never has a role that `former` lacks. */
export async function jointAuthor(
  core: StackCore,
  caller: StackCaller,
  former: string,
): Promise<string> {
  const own = await core.delegations.delegate(caller.token);
  // An administrator's user also owns key pairs and private secrets, which roles do not limit.
  const helps =
    caller.isAdmin && hasMoreRoles(core, own, former) && !(await hasEnded(core, former));
  return helps ? former : limitedDelegation(core, own, former);
}

/** Whether a PATCH leaves any of the former template, files or environment in force. */
export function keepsContent(body: StackRequest, { files, environment }: Content): boolean {
  const isReplaced = (former: object, sent: object | null | undefined) =>
    Object.keys(former).every((name) => Object.hasOwn(sent ?? {}, name));
  return !(
    (body.template ?? null) !== null &&
    isReplaced(files, body.files) &&
    isReplaced(environment.parameters, body.parameters) &&
    isReplaced({ ...environment.parameter_defaults, ...environment.resource_registry }, {})
  );
}

/** Unchanged content, as for a check. Renews an author's expired credential, but adds no role. */
export async function unchangedContent(
  core: StackCore,
  caller: StackCaller,
  seen: StackRow,
): Promise<(stack: StackRow, tx: Tx) => Promise<Content>> {
  const former = authorOf(await stackRevisionOf(core, seen));
  const renews = userOf(core, former) === caller.userId && (await hasEnded(core, former));
  const renewed =
    renews && limitedDelegation(core, await core.delegations.delegate(caller.token), former);
  return async (stack, tx) => {
    const content = persistentContent(await contentOf(core, stack.id, stack.wanted, tx));
    const author = authorOf({ stack, content });
    return { ...content, author: author === former && renewed ? renewed : author };
  };
}

/** The root stack's author, who is the requester of changes by signals and schedules. */
export async function rootAuthor(core: StackCore, tx: Tx, stack: StackRow): Promise<string> {
  const parent =
    stack.parent_id === null ? undefined : await findStack({ db: tx }, stack.parent_id);
  if (parent !== undefined) return await rootAuthor(core, tx, parent);
  return authorOf({ stack, content: await contentOf(core, stack.id, stack.wanted, tx) });
}

/** The token for outputs and attributes: the caller's, without admin roles the author lacks. */
export async function readingToken(
  core: StackCore,
  caller: StackCaller,
  current: StackRevision,
): Promise<string> {
  if (!caller.isAdmin) return caller.token;
  const own = await core.delegations.delegate(caller.token);
  const author = authorOf(current);
  return hasMoreRoles(core, own, author)
    ? await tokenFor(core, own, { delegation: author })
    : caller.token;
}
