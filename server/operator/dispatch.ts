/** Dispatches an operator call by name, after validating its arguments against the schema. */
import type { TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import {
  type CallName,
  type CallResult,
  type CommandArguments,
  callTable,
  type Handlers,
} from '#core/control/calls/call-table';
import type { Progress } from '#wire/operator/protocol';

const ofMembers = /^(address-|maintenance-|upgrade-|join-|controller-|recover$|member-find$)/;
const isCallName = (name: string): name is CallName => Object.hasOwn(callTable, name);

export function dispatch<Name extends CallName>(
  handlers: Partial<Handlers>,
  name: Name,
  args?: CommandArguments<Name>,
): Promise<CallResult<Name>>;
export function dispatch(
  handlers: Partial<Handlers>,
  name: string,
  args?: unknown,
  report?: (progress: Progress) => void,
): Promise<unknown>;
export async function dispatch(
  handlers: Partial<Handlers>,
  name: string,
  args: unknown = {},
  report: (progress: Progress) => void = () => {},
): Promise<unknown> {
  if (isCallName(name) && handlers[name] === undefined && ofMembers.test(name)) {
    const message =
      'This command needs a cluster of members. Join a second machine first: see `pileus invite`';
    throw new Failure('conflict', 'not-a-cluster', message);
  }
  if (!isCallName(name) || handlers[name] === undefined)
    throw new Failure(
      'missing',
      'no-such-call',
      `The running cloud has no call ${name}. If you upgraded Pileus, restart the cloud`,
    );
  const schema: TSchema = callTable[name].schema;
  const [error] = Value.Errors(schema, args);
  if (error === undefined) return await handlers[name](args as never, report);
  const argument = error.instancePath.slice(1) || 'the request';
  throw new Failure('invalid', 'bad-arguments', `Invalid ${name}: ${argument} ${error.message}`);
}
