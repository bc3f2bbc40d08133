/** Adapts the copy of identity to the authenticator of S3 and Swift. */

import { isFailure } from '#common';
import type { SignOns } from '#core/dashboard/sign-ons';
import type { OpenIdProviders } from '#core/identity/federation/openid';
import {
  type Context,
  IdentityFollower,
  type IdentitySource,
  mayRequest,
  type ObjectIdentity,
  parentOfToken,
} from '#core/identity/follower';
import type { DataFolder } from '#membership/folder/data-folder';
import { identityFiles } from '#membership/folder/identity-files';
import { secretFilePath } from '#membership/folder/secret-files';
import type { IdentityLease } from '#membership/members/member-slot';
import type { Authenticator, Identity, OpenId } from '#proxy';
import type { ServerContext } from '../process/context.ts';

/**
 * Cloud administrators have the `admin` role on the system or on this project, even if a join of
 * regions has renamed it.
 */
const cloudProject = 'admin';

/** The data plane's authenticator, which answers from its copy of identity. */
export function followIdentity(
  { folder, lease }: { readonly folder: DataFolder; lease(): IdentityLease | undefined },
  source: IdentitySource,
  { clock, settings, random, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): {
  readonly authenticator: Authenticator;
  readonly identity: ObjectIdentity;
  wasProjectOpen(id: string): Promise<boolean>;
  readonly findKnownHolder: IdentityFollower['findKnownHolder'];
  readonly s3KeysOf: IdentityFollower['s3KeysOf'];
  projectIds(): Promise<readonly string[]>;
  changed(): Promise<void>;
  forget(): void;
} {
  const follower = new IdentityFollower({
    ...identityFiles(folder),
    source,
    random,
    log,
    observers,
    disk: folder.disk,
    clock,
    verifiedMax: settings.identity.verifiedTokensMax,
    lease,
    isShared: settings.state.url !== '',
  });
  opened.defer(() => follower.close());
  return {
    authenticator: {
      ...adaptIdentity(follower),
      isCurrent: () => follower.isCurrent(),
      hasUser: (projectId, name) => follower.hasUser(projectId, name),
      findUser: async (userId, projectId, login) => {
        const context = await follower.findHolder({
          ...login,
          userId,
          ...(projectId !== undefined && { projectId }),
        });
        return context && identityOf(context, undefined);
      },
      names: {
        find: (kind, name) => follower.findNamed(kind, name),
        catchUp: () => follower.catchUp(),
      },
      hasKey: (accessKey) => follower.hasKey(accessKey),
      openId: openIdOf(folder, follower, { random, log, clock, settings }),
    },
    identity: follower,
    wasProjectOpen: (id) => follower.wasProjectOpen(id),
    findKnownHolder: (parent) => follower.findKnownHolder(parent),
    s3KeysOf: (projectIds) => follower.s3KeysOf(projectIds),
    projectIds: () => follower.projectIds(),
    changed: () => follower.changed(),
    forget: () => follower.forget(),
  };
}

/** Its modules are loaded by the first AssumeRoleWithWebIdentity. */
function openIdOf(
  folder: DataFolder,
  follower: IdentityFollower,
  { random, log, clock, settings }: Pick<ServerContext, 'random' | 'log' | 'clock' | 'settings'>,
): OpenId {
  let providers: OpenIdProviders | undefined;
  let signOns: (() => SignOns) | undefined;
  return {
    verify: async (token, clients) => {
      const module = await import('#core/identity/federation/openid');
      providers ??= new module.OpenIdProviders(clock, random);
      return providers.verifyFor(token, clients).catch((err: unknown) => {
        if (isFailure(err, 'unreachable')) log.warn({ err }, 'a web identity cannot be verified');
        throw err;
      });
    },
    signOnClients: async () => {
      const { followSignOns } = await import('#core/dashboard/sign-ons');
      signOns ??= followSignOns(secretFilePath(folder, settings, 'single-sign-on.yaml'), log);
      return Object.entries(signOns()).map(([name, { issuer, clientId }]) => ({
        name,
        clientId,
        discoveryUrl: `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`,
      }));
    },
    findProjectId: (project) => follower.findProjectId(project),
  };
}

export function adaptIdentity(source: ObjectIdentity): Authenticator {
  return {
    async authenticatePassword(projectUser, key) {
      const issued = await source.authenticatePassword(projectUser, key);
      return (
        issued && {
          token: issued.token,
          identity: identityOf(issued.info, issued.info.expiresAtUs),
        }
      );
    },
    async validateToken(token, line) {
      const info = await source.validateToken(token, line && { service: 'object-store', ...line });
      if (info === undefined) return undefined;
      const { accessKeyHash } = info;
      return {
        ...identityOf(info, info.expiresAtUs),
        login: parentOfToken(info),
        ...(accessKeyHash && { accessKeyHash }),
      };
    },
    async s3Secret(accessKey) {
      const access = await source.s3Secret(accessKey);
      return (
        access && { secret: access.secretKey, identity: identityOf(access, access.expiresAtUs) }
      );
    },
    async findOwner(query) {
      const owner = await source.findOwner(query);
      if (owner === undefined) return undefined;
      const { name: displayName, ...rest } = owner;
      return { ...rest, displayName };
    },
    isProjectOpen: (id) => source.isProjectOpen(id),
    onRevoked: (listener) => source.onRevoked(listener),
  };
}

function identityOf(context: Context, expiresAtUs: number | undefined): Identity {
  const { user, scope } = context;
  const project = scope.kind === 'project' ? scope : undefined;
  const roles = context.roles.map((role) => role.name);
  const overAll =
    scope.kind === 'system' ||
    (project?.domain.id === 'default' &&
      (project.name === cloudProject || context.wasAdminProject === true));
  return {
    userId: user.id,
    userName: user.name,
    projectId: project?.id,
    projectName: project?.name,
    domainId: project?.domain.id,
    domainName: project?.domain.name,
    userDomainId: user.domain.id,
    ...(context.ambiguousNames && { ambiguousNames: context.ambiguousNames }),
    ...(context.formerUserName && { formerUserName: context.formerUserName }),
    roles,
    reseller: overAll && roles.includes('admin'),
    ...(context.applicationCredential?.accessRules === undefined
      ? {}
      : { permits: (line) => mayRequest(context, { service: 'object-store', ...line }) }),
    expiresMs: expiresAtUs === undefined ? undefined : Math.floor(expiresAtUs / 1000),
  };
}
