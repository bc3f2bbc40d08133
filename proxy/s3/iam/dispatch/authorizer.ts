/** The dispatcher of IAM and STS: authorizes a call, and hides its undeclared parameters. */
import type { Action } from '../../../access/action-table.ts';
import { enforce, isDenied } from '../../../access/enforce.ts';
import { accountOf } from '../../../authenticator.ts';
import { DeclaredNames } from '../../../declared-inputs.ts';
import { withProjectId } from '../../access/account-number.ts';
import { ownerId } from '../../access/owner-id.ts';
import { principalOf, userNameOf } from '../../access/request-context.ts';
import { groundsOf, iamPrincipal } from '../../access/s3-principal.ts';
import { IamFailure } from '../iam-failure.ts';
import type { Query } from '../query.ts';
import type { SessionRole } from '../session-tokens.ts';
import type { Grounds } from '../sharing-records.ts';
import type { Role } from '../store.ts';
import type { Declaration } from './declarations.ts';

/** A call before it is authorized. */
export type Call = Omit<Query, 'grounds'>;

/** The call as its handler sees it. */
export function viewOf<Q extends Pick<Query, 'find' | 'get'>>(
  call: Q,
  declaration: Declaration,
): Q {
  const names = new DeclaredNames(declaration.action, Object.keys(declaration.parameters));
  const declared = (name: string) => {
    names.check(name);
    return name;
  };
  const find: Query['find'] = (name) => call.find(declared(name));
  const get: Query['get'] = (name) => call.get(declared(name));
  return { ...call, find, get };
}

/** Returns what allowed the call. `sent` are the names of its parameters. */
export async function authorizeCall(
  call: Call,
  declaration: Declaration,
  sent: readonly string[],
): Promise<Grounds> {
  const { caller } = call;
  const { action: own, parameters } = declaration;
  if (own === 'none') return {};
  const arns = await resourcesOf(call, declaration);
  const require = (action: Action, arn: string) => {
    const decision = enforce(iamPrincipal(call), action, { account: caller.account, arn });
    if (decision.effect === 'allow') return decision;
    const message = `${principalOf(caller).arns[0]} is not authorized to perform: ${action}`;
    throw new IamFailure('AccessDenied', message);
  };
  const [arn, ...renamed] = arns;
  const decision = require(own, arn);
  for (const other of renamed) require(own, other);
  for (const [name, action] of Object.entries(parameters)) {
    const declared = new DeclaredNames(own, [name]);
    if (action !== 'none' && sent.some((one) => declared.has(one))) require(action, arn);
  }
  return groundsOf(caller, decision);
}

/** The ARN that the call addresses, and the ARN that an update gives the entity. */
async function resourcesOf(
  call: Call,
  { on: kind, isOwnByDefault, parameters }: Declaration,
): Promise<[string, ...string[]]> {
  const { accounts, caller } = call;
  // A caller could add a parameter that the handler ignores.
  const find = (name: string) => (Object.hasOwn(parameters, name) ? call.find(name) : undefined);
  const prefix = `arn:aws:iam::${caller.identity.projectId}:`;
  if (kind === undefined) return [`${prefix}*`];
  if (kind === 'Policy' && Object.hasOwn(parameters, 'PolicyArn'))
    return [find('PolicyArn') ?? `${prefix}*`];
  const named = find(`${kind}Name`) ?? (isOwnByDefault ? userNameOf(caller) : undefined);
  if (named === undefined) return [`${prefix}*`];
  const { users: User, groups: Group, roles: Role, policies: Policy } = accounts.store;
  const entity = await { User, Group, Role, Policy }[kind].find(caller.account, named);
  const { path = find('Path') ?? '/', name = named } = entity ?? {};
  const start = prefix + kind.toLowerCase();
  const present = start + path + name;
  const next = start + (find('NewPath') ?? path) + (find(`New${kind}Name`) ?? name);
  return next === present ? [present] : [present, next];
}

const roleArnForm = /^arn:aws[a-z-]*:iam::([\w-]+):role\/(.+)$/;

/** Undefined if the ARN names no project, like the placeholders that MinIO's clients send. */
export async function findNamedRole({ accounts }: Pick<Call, 'accounts'>, arn: string) {
  const [, named = '', path = ''] = roleArnForm.exec(arn) ?? [];
  const project = await accounts.projectOf(named);
  if (!(await accounts.directory.hasProject(project))) return undefined;
  const account = accountOf(project);
  const role = await accounts.findRole(account, path.slice(path.lastIndexOf('/') + 1));
  return { account, role };
}

export interface AssumedRole {
  readonly account: string;
  readonly role: Role;
  /** What the decision rested on, so that it can be repeated while the session lasts. */
  readonly request: NonNullable<SessionRole['request']>;
}

/**
 * Undefined for a session without a role. Such a session gains nothing, so only a Deny prevents it.
 */
export async function authorizeAssumption(call: Call): Promise<AssumedRole | undefined> {
  const { caller } = call;
  const action = 'sts:AssumeRole';
  const given = call.find('RoleArn') ?? '';
  const refusal = () =>
    new IamFailure(
      'AccessDenied',
      `User: ${principalOf(caller).arns[0]} is not authorized to perform: ${action} on resource: ${given || '*'}`,
    );
  const named = await findNamedRole(call, given);
  if (named === undefined) {
    // A mistyped role must not yield all of the caller's permissions.
    const isMistyped = /^arn:aws/.test(given) && call.find('Policy') === undefined;
    if (isMistyped || isDenied(iamPrincipal(call), action, { account: caller.account, arn: '*' }))
      throw refusal();
    return undefined;
  }
  const { account, role } = named;
  // The response must not reveal whether another project's role exists.
  if (role === undefined) throw refusal();
  const arn = withProjectId(given, [ownerId(account)]);
  const consulted = new Map<string, string[]>();
  const context = (key: string) => {
    const values = call.context(key);
    if (values !== undefined) consulted.set(key, [...values]);
    return values;
  };
  const principal = iamPrincipal({ ...call, context });
  const { trust, trustHolders } = role;
  const decision = enforce(principal, action, { account, arn, trust, trustHolders });
  if (decision.effect !== 'allow') throw refusal();
  const grounds = groundsOf(caller, decision);
  return { account, role, request: { arn, context: Object.fromEntries(consulted), grounds } };
}
