/** STS: GetCallerIdentity, GetSessionToken and AssumeRole. */

import { accountNumber, arnWithAccountNumber } from '../../access/account-number.ts';
import { ownerId } from '../../access/owner-id.ts';
import { principalOf } from '../../access/request-context.ts';
import { element, wrap } from '../../xml/write.ts';
import type { SessionKeys } from '../accounts.ts';
import { checkMinioPolicy, checkPolicy, timeText } from '../checks.ts';
import type { AssumedRole, Call } from '../dispatch/authorizer.ts';
import { IamFailure } from '../iam-failure.ts';
import type { Action } from '../query.ts';
import type { Session, SessionRole, SessionStep } from '../session-tokens.ts';

export const sessionActions: Readonly<Record<string, Action>> = {
  GetCallerIdentity: ({ caller }) => {
    const { identity } = caller;
    const [arn = ''] = principalOf(caller).arns;
    return (
      element('Arn', arnWithAccountNumber(identity.sessionArn ?? arn)) +
      element('UserId', identity.userId) +
      element('Account', accountNumber(ownerId(caller.account)))
    );
  },
  GetSessionToken: async (query) => {
    if (query.caller.session !== undefined)
      throw new IamFailure('AccessDenied', 'Cannot call GetSessionToken with session credentials.');
    const lifeS = lifeOf(query, { min: 900, max: 129_600, otherwise: 43_200 });
    return renderKeys(await query.accounts.startSession({ base: query.caller.accessKey, lifeS }));
  },
};

interface LifeBounds {
  readonly min: number;
  readonly max: number;
  readonly otherwise: number;
}

export function lifeOf(query: Form, { min, max, otherwise }: LifeBounds): number {
  const text = query.find('DurationSeconds');
  if (text === undefined) return otherwise;
  const seconds = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (seconds < min || seconds > max)
    throw new IamFailure('ValidationError', `DurationSeconds must be between ${min} and ${max}.`);
  return seconds;
}

type Form = Omit<Call, 'caller'>;

export function sessionNameOf(query: Form): string {
  const name = query.get('RoleSessionName');
  if (/^[\w+=,.@-]{2,64}$/.test(name)) return name;
  throw new IamFailure(
    'ValidationError',
    'RoleSessionName must have 2 to 64 letters, digits or characters from +=,.@-_.',
  );
}

export const minioLifeSMax = 604_800;

export async function minioSessionPolicy(query: Form, account: string) {
  const text = query.find('Policy');
  return text === undefined ? {} : { policy: await checkMinioPolicy(query, text, account) };
}

/** As in MinIO: the caller's own permissions, within the session policy. */
async function narrowSession(query: Call): Promise<string> {
  const { accounts, caller } = query;
  if (caller.session !== undefined || caller.identity.sessionPolicy !== undefined)
    throw new IamFailure(
      'AccessDenied',
      'AssumeRole without a role needs a permanent access key that has no policy of its own.',
    );
  const lifeS = lifeOf(query, { min: 900, max: minioLifeSMax, otherwise: 3_600 });
  const limits = await minioSessionPolicy(query, caller.account);
  return renderKeys(await accounts.startSession({ base: caller.accessKey, lifeS, ...limits }));
}

export async function assumeRole(query: Call, assumed: AssumedRole | undefined): Promise<string> {
  if (assumed === undefined) return await narrowSession(query);
  const { accounts, caller } = query;
  const { account, role, request } = assumed;
  const session = sessionNameOf(query);
  const policy = query.find('Policy');
  if (policy !== undefined) await checkPolicy(query, policy, { account });
  const via = chainOf(caller.session);
  // As at AWS, a session that a role starts lasts at most an hour.
  const max = via.length === 0 ? role.maxSessionS : 3_600;
  const lifeS = lifeOf(query, { min: 900, max, otherwise: 3_600 });
  const keys = await accounts.startSession({
    base: caller.session?.base ?? caller.accessKey,
    lifeS,
    ...(via.length === 0 ? {} : { via }),
    role: { account, name: role.name, id: role.id, session, request },
    ...(policy === undefined ? {} : { policy }),
  });
  return renderKeys(keys) + renderRoleUser({ account, name: role.name, id: role.id, session });
}

export function renderRoleUser({ account, name, id, session }: SessionRole): string {
  const arn = `arn:aws:sts::${ownerId(account)}:assumed-role/${name}/${session}`;
  const who =
    element('AssumedRoleId', `${id}:${session}`) + element('Arn', arnWithAccountNumber(arn));
  return wrap('AssumedRoleUser', who);
}

/** The limit also keeps a role that trusts itself from renewing its session for ever. */
const chainMax = 4;

/** The role sessions through which the caller came, oldest first. */
function chainOf(session: Session | undefined): SessionStep[] {
  if (session === undefined) return [];
  if (session.web !== undefined)
    throw new IamFailure(
      'AccessDenied',
      'The session of a web identity cannot assume a role. Present the token for that role.',
    );
  const { via = [], role, policy } = session;
  if (role === undefined && policy === undefined) return via;
  if (via.length >= chainMax)
    throw new IamFailure(
      'AccessDenied',
      `A chain of sessions can have at most ${chainMax + 1} roles. Assume the role with an access key.`,
    );
  return [...via, { ...(role && { role }), ...(policy === undefined ? {} : { policy }) }];
}

export function renderKeys({ accessKey, secret, token, untilMs }: SessionKeys): string {
  return wrap(
    'Credentials',
    element('AccessKeyId', accessKey) +
      element('SecretAccessKey', secret) +
      element('SessionToken', token) +
      element('Expiration', timeText(untilMs)),
  );
}
