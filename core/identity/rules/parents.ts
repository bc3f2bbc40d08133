/** The parent of a derived credential, as a token names it and as the rules resolve it. */
import type { Parent } from '#common/credentials';
import type { TokenInfo } from '../tokens/signed-tokens.ts';
import type { ContextQuery } from './context.ts';

/** Without the user's cutoff, so that a new password or a short suspension ends nothing. */
export function parentOfToken(info: TokenInfo): Parent {
  const { user, scope, applicationCredential, accessKeyHash, trust, federated } = info;
  return {
    userId: user.id,
    ...(scope.kind === 'project' && { projectId: scope.id }),
    ...(applicationCredential && { applicationCredentialId: applicationCredential.id }),
    ...(accessKeyHash !== undefined && { accessKeyHash }),
    ...(trust && { trustId: trust.id }),
    ...(federated && { federated: { ...federated, groupIds: [...federated.groupIds] } }),
  };
}

export const queryOfParent = ({ projectId, ...login }: Parent): ContextQuery => ({
  ...login,
  scope: projectId === undefined ? { kind: 'unscoped' } : { kind: 'project', projectId },
});
