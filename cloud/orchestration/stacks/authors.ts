/** Who is the author of a revision's content. Only a request that sends all of the content makes its caller the author with all roles. */
import type { StackCaller } from '../caller.ts';
import type { StackCore, Tx } from '../core.ts';
import {
  authorOf,
  exceeds,
  hasEnded,
  limited,
  tokenFor,
  userOf,
} from '../stack-resources/rights.ts';
import type { StackRow } from '../tables.ts';
import { type Content, contentOf, lasting } from './content.ts';
import type { StackRequest } from './request.ts';
import { findStack, type WantedStack, wantedOf } from './view.ts';

/** For a change that keeps content written by `former`: a PATCH or a restore. The result never has a role that `former` lacks. */
export async function jointAuthor(
  core: StackCore,
  caller: StackCaller,
  former: string,
): Promise<string> {
  const own = await core.delegations.delegate(caller.token);
  // An administrator's user has key pairs and private secrets, which no role stands for.
  const helps = caller.isAdmin && exceeds(core, own, former) && !(await hasEnded(core, former));
  return helps ? former : limited(core, own, former);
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

/**
 * How a check, a snapshot, a suspension or a resumption gets its content: unchanged, with its author. An author whose credential has ended renews it
 * by such an action, without gaining a role.
 */
export async function visitedContent(
  core: StackCore,
  caller: StackCaller,
  seen: StackRow,
): Promise<(stack: StackRow, tx: Tx) => Promise<Content>> {
  const former = authorOf(await wantedOf(core, seen));
  const renews = userOf(core, former) === caller.userId && (await hasEnded(core, former));
  const renewed = renews && limited(core, await core.delegations.delegate(caller.token), former);
  return async (stack, tx) => {
    const content = lasting(await contentOf(core, stack.id, stack.wanted, tx));
    const author = authorOf({ stack, content });
    return { ...content, author: author === former && renewed ? renewed : author };
  };
}

/** The author of the outermost stack, who is the requester of what signals and schedules change. */
export async function rootAuthor(core: StackCore, tx: Tx, stack: StackRow): Promise<string> {
  const parent =
    stack.parent_id === null ? undefined : await findStack({ db: tx }, stack.parent_id);
  if (parent !== undefined) return await rootAuthor(core, tx, parent);
  return authorOf({ stack, content: await contentOf(core, stack.id, stack.wanted, tx) });
}

/** The token for evaluating a stack's outputs and attributes: the caller's, without an administrator's roles that the author lacks. */
export async function readingToken(
  core: StackCore,
  caller: StackCaller,
  wanted: WantedStack,
): Promise<string> {
  if (!caller.isAdmin) return caller.token;
  const own = await core.delegations.delegate(caller.token);
  const author = authorOf(wanted);
  return exceeds(core, own, author)
    ? await tokenFor(core, own, { delegation: author })
    : caller.token;
}
