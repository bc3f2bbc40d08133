/**
 * The dashboard's port on a member while no controller answers. Other requests wait for a
 * controller, but these are answered at once:
 *
 *  - the page, its assets and the manual, so that a reload explains the outage;
 *  - the status and the history, for a logged-in administrator of the whole cloud;
 *  - any other GET with `Prefer: wait=0`, with 503. A browser has six connections, and waiting
 *    requests would take them all.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Failure, isFailure } from '#common';
import type { HttpRoute, HttpTarget } from '#common/http/forwarding';
import { Bundler } from '#core/dashboard/bundle';
import { refuse, send, sendPage, setSecurityHeaders } from '#core/dashboard/responses';
import { findAnySession, sessionCipher } from '#core/dashboard/session';
import { adaptIdentity } from '../workers/authenticator.ts';
import type { MemberParts, RunningMember } from './running-member.ts';

const cloudPath = '/api/control/v1/cloud';

const isPage = ({ url = '', headers }: IncomingMessage): boolean =>
  /^\/(assets|manual)\//.test(url) ||
  (headers.accept?.includes('text/html') === true &&
    !/^\/(api|session|downloads|sign-on)\b/.test(url));

export function withoutController(
  route: HttpRoute,
  member: RunningMember,
  parts: Omit<MemberParts, 'local'>,
): HttpRoute {
  const bundler = new Bundler();
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    setSecurityHeaders(response);
    if (isPage(request)) return sendPage(request, response, await bundler.bundle());
    const [path, query] = (request.url ?? '').split('?', 2);
    const name = ['status', 'history'].find((one) => path === `${cloudPath}/${one}`);
    if (name === undefined || !(await isCloudAdministrator(request, parts)))
      throw new Failure('busy', 'no-controller', `The ${member.controller.problem()}`);
    const result = await member.control.call(
      name,
      Object.fromEntries(new URLSearchParams(query)),
      () => {},
    );
    send(response, 200, { [name]: result, without_controller: true });
  };
  const local: HttpTarget = {
    request: (request, response) =>
      void answer(request, response).catch((error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug')
          parts.context.log.error(
            { err: error },
            'dashboard: a request without a controller failed',
          );
        refuse(response, error);
      }),
    upgrade: (_request, socket) => void socket.destroy(),
  };
  return {
    find: () => route.find(),
    get: async (hasLeft, request) => {
      if (request?.method !== 'GET' || !(isPage(request) || request.headers.prefer === 'wait=0'))
        return route.get(hasLeft);
      try {
        return await route.get(() => true);
      } catch (error) {
        if (isFailure(error, 'busy')) return local;
        throw error;
      }
    },
  };
}

/** Uses this member's copy of identity, as S3 and Swift do. */
async function isCloudAdministrator(
  request: IncomingMessage,
  { context, dataPlane }: Omit<MemberParts, 'local'>,
): Promise<boolean> {
  const session = findAnySession(request, {
    sealer: sessionCipher(dataPlane.masterKeys, context.random),
    clock: context.clock,
    idleMs: context.settings.cloud.dashboardIdleMs,
  });
  try {
    const identity =
      session && (await adaptIdentity(dataPlane.identity).validateToken(session.token));
    return identity?.reseller === true;
  } catch (error) {
    // Without a quorum the copy may lack a revocation. The caller's refusal names that cause.
    if (isFailure(error, 'busy') || isFailure(error, 'unreachable')) return false;
    throw error;
  }
}
