/**
 * Enrolment and removal of a user's own second factor. The password authenticates, since an
 * administrator of whom a factor is required has no token yet.
 */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import type { Authenticator } from '../../authenticate/authenticator.ts';
import { findWindow } from '../../authenticate/totp.ts';
import { type IdentityCaller, route } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { identityFailure } from '../../failures.ts';
import { userWithPassword } from '../tokens/auth-body.ts';

const passcode = Type.String({ maxLength: 64 });
const common = { policy: 'public', hasOwnQueue: true } as const;
const headers = { 'Cache-Control': 'no-store' };

export function secondFactorRoutes(
  core: IdentityCore,
  authenticator: Authenticator,
): Route<IdentityCaller>[] {
  const { factors } = authenticator;
  return [
    route.post('/v3/auth/second-factor/offer', {
      ...common,
      body: closedObject({ user: userWithPassword }),
      handle: async ({ body }) => {
        const userId = await authenticator.proveOwner(body.user);
        return {
          body: await factors.offer(userId),
          headers,
          actor: { userId, projectId: undefined },
        };
      },
    }),
    route.post('/v3/auth/second-factor/enrol', {
      ...common,
      body: closedObject({
        user: userWithPassword,
        secret: Type.String({ pattern: '^[A-Z234567]{32}$' }),
        passcode,
      }),
      handle: async ({ body }) => {
        const userId = await authenticator.proveOwner(body.user);
        if (findWindow(core, body.secret, body.passcode) === undefined)
          throw identityFailure('passcode-wrong');
        const recovery_codes = await factors.enrol(userId, body.secret);
        return { body: { recovery_codes }, headers, actor: { userId, projectId: undefined } };
      },
    }),
    route.post('/v3/auth/second-factor/remove', {
      ...common,
      body: closedObject({ user: userWithPassword, passcode }),
      handle: async ({ body }) => {
        const userId = await authenticator.proveOwner(body.user, body.passcode);
        await factors.remove(userId);
        return { status: 204, actor: { userId, projectId: undefined } };
      },
    }),
  ];
}
