/** Token authentication for the other services of this cloud. */
import type { RequestLine } from '#core/api';
import { authorizationSnapshotOf } from './authorization-snapshot.ts';
import { credentialsOf } from './caller.ts';
import type { Identity } from './identity.ts';

/**
 * Access rules are matched against the service type; without a service type, tokens with rules
 * fail.
 */
export const authenticatorFor =
  (identity: Pick<Identity, 'validateToken'>, service?: string) =>
  async (token: string, line?: RequestLine) => {
    const request = service === undefined || line === undefined ? undefined : { service, ...line };
    const info = await identity.validateToken(token, request);
    if (info === undefined) return undefined;
    return {
      token,
      userId: info.user.id,
      userName: info.user.name,
      projectId: info.scope.kind === 'project' ? info.scope.id : undefined,
      /** Grants access to every project's resources. */
      isAdmin: info.roles.some(({ name }) => name === 'admin'),
      credentials: credentialsOf(info),
      /** A snapshot of the caller's authorization, for work that outlives the request. */
      get standing() {
        return authorizationSnapshotOf(info);
      },
    };
  };
