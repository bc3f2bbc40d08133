/**
 * AssumeRoleWithWebIdentity. The token of a configured OpenID provider obtains a role whose trust
 * policy names that provider, as at AWS, or the policies that one of its claims names, as in MinIO.
 */

import { isFailure } from '#common';
import { isAllowed } from '../../access/enforce.ts';
import { accountOf, type OpenId, type OpenIdClient } from '../../authenticator.ts';
import { jwtClaims } from '../access/condition-keys.ts';
import { ownerId } from '../access/owner-id.ts';
import { iamPrincipal } from '../access/s3-principal.ts';
import type { OpenIdProvider } from '../minio/openid-providers.ts';
import { element } from '../xml/write.ts';
import {
  lifeOf,
  minioLifeSMax,
  minioSessionPolicy,
  renderKeys,
  renderRoleUser,
  sessionNameOf,
} from './actions/session-actions.ts';
import { checkPolicy } from './checks.ts';
import { type Call, findNamedRole } from './dispatch/authorizer.ts';
import { IamFailure } from './iam-failure.ts';
import { findNamed } from './policy-arns.ts';
import type { WebSession } from './session-tokens.ts';

export interface WebQuery extends Omit<Call, 'caller'> {
  readonly openId: OpenId | undefined;
  readonly providers: readonly OpenIdProvider[];
  /** Names the token's user in the audit log. */
  audit(details: Readonly<Record<string, string>>): void;
}

/** The claims travel in the session token, which is a header of every request. */
const claimsLengthMax = 4_096;

const textsOf = (claim: unknown): string[] =>
  [claim ?? []].flat().flatMap((value) => (typeof value === 'object' ? [] : String(value)));

export async function assumeRoleWithWebIdentity(query: WebQuery): Promise<string> {
  const arn = query.find('RoleArn') ?? '';
  const named = await findNamedRole(query, arn);
  return named === undefined ? withPolicies(query, arn) : withRole(query, named);
}

async function withPolicies(query: WebQuery, arn: string): Promise<string> {
  const { accounts, openId, providers, nowMs } = query;
  // MinIO puts its region into the ARN. Any other ARN is a placeholder.
  const wanted = arn.replace(/^(arn:minio:iam:)[^:]*/, '$1');
  const ofRole = providers.filter(({ roleArn }) => roleArn === wanted);
  const usable = ofRole.length > 0 ? ofRole : providers.filter((one) => one.policies.length === 0);
  const { client, claims, web, rendered } = await verify(query, usable);
  const project = await openId?.findProjectId(client.project);
  if (project === undefined)
    throw new IamFailure(
      'AccessDenied',
      `The project of the OpenID provider ${client.name} does not exist. Correct s3.openIdProviders.`,
    );
  const account = accountOf(project);
  const claimed = textsOf(claims[client.claim]).flatMap((text) => text.split(','));
  const names = client.policies.length > 0 ? client.policies : claimed.map((name) => name.trim());
  const policies: string[] = [];
  for (const name of new Set(names))
    if ((await findNamed(accounts.store, account, name)) !== undefined) policies.push(name);
  if (policies.length === 0)
    throw new IamFailure(
      'AccessDenied',
      `Neither the claim ${client.claim} of the token nor its provider names a policy that exists. Create one with \`mc admin policy create\`.`,
    );
  const leftS = Math.min(minioLifeSMax, Math.floor(Number(claims.exp) - nowMs / 1000));
  const keys = await accounts.startSession({
    base: '',
    lifeS: lifeOf(query, { min: 900, max: minioLifeSMax, otherwise: leftS }),
    web: { ...web, account, policies },
    ...(await minioSessionPolicy(query, account)),
  });
  return renderKeys(keys) + rendered;
}

type NamedRole = NonNullable<Awaited<ReturnType<typeof findNamedRole>>>;

async function withRole(query: WebQuery, { account, role }: NamedRole): Promise<string> {
  const { accounts, openId, providers } = query;
  const session = sessionNameOf(query);
  const clients = [...providers, ...((await openId?.signOnClients()) ?? [])];
  const { client, claims, web, rendered } = await verify(query, clients);
  const issuer = String(claims.iss).replace(/^https?:\/\/|\/$/g, '');
  const context = (key: string) => {
    const prefix = `${issuer.toLowerCase()}:`;
    if (!key.startsWith(prefix)) return query.context(key);
    const name = key.slice(prefix.length);
    if (name === 'aud') return [client.clientId];
    return Object.hasOwn(claims, name) ? textsOf(claims[name]) : undefined;
  };
  const principal = { ...iamPrincipal({ context, trace: query.trace }), issuer };
  const arn = `arn:aws:iam::${ownerId(account)}:role${role?.path}${role?.name}`;
  const action = 'sts:AssumeRoleWithWebIdentity';
  if (role === undefined || !isAllowed(principal, action, { account, arn, trust: role.trust }))
    throw new IamFailure('AccessDenied', 'Not authorized to perform sts:AssumeRoleWithWebIdentity');
  const policy = query.find('Policy');
  if (policy !== undefined) await checkPolicy(query, policy, { account });
  const assumed = { account, name: role.name, id: role.id, session };
  const keys = await accounts.startSession({
    base: '',
    lifeS: lifeOf(query, { min: 900, max: role.maxSessionS, otherwise: 3_600 }),
    web: { ...web, account, policies: [] },
    role: assumed,
    ...(policy === undefined ? {} : { policy }),
  });
  return renderKeys(keys) + rendered + renderRoleUser(assumed);
}

async function verify<Client extends OpenIdClient>(query: WebQuery, clients: readonly Client[]) {
  const token = query.get('WebIdentityToken').trim();
  if (query.openId === undefined || clients.length === 0)
    throw new IamFailure(
      'InvalidIdentityToken',
      'No OpenID provider is configured for this RoleArn. Check it, or set s3.openIdProviders.',
    );
  const { client, claims } = await query.openId.verify(token, clients).catch((error: unknown) => {
    if (isFailure(error, 'denied'))
      throw new IamFailure('InvalidIdentityToken', error.message, error);
    if (!isFailure(error, 'unreachable')) throw error;
    const message = "The OpenID provider cannot be used. The server's log has the cause.";
    throw new IamFailure('IDPCommunicationError', message, error);
  });
  const subject = String(claims.sub);
  query.audit({ provider: client.name, subject });
  const kept = jwtClaims.filter((name) => claims[name] !== undefined);
  const web: Omit<WebSession, 'account' | 'policies'> = {
    provider: client.name,
    subject,
    claims: Object.fromEntries(kept.map((name) => [name, textsOf(claims[name])])),
  };
  if (JSON.stringify(web).length > claimsLengthMax)
    throw new IamFailure(
      'InvalidIdentityToken',
      `The claims of the token exceed ${claimsLengthMax} characters. Have the provider include fewer groups.`,
    );
  const rendered =
    element('SubjectFromWebIdentityToken', subject) +
    element('Audience', client.clientId) +
    element('Provider', String(claims.iss));
  return { client, claims, web, rendered };
}
