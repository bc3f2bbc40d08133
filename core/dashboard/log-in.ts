/** Dashboard login and logout through the identity API, so that MFA and lockout apply. */

import { type Static, Type } from 'typebox';
import { Failure } from '#common';
import { type CallForClient, closedObject, type InProcessReply } from '#core/api';
import type { HeldRules } from './abilities.ts';
import type { SignOnResult } from './single-sign-on.ts';

export const LogIn = closedObject({
  username: Type.String({ minLength: 1, maxLength: 255 }),
  password: Type.String({ maxLength: 4_096 }),
  domain: Type.Optional(Type.String({ maxLength: 64 })),
  /** A TOTP passcode or a recovery code, if the user has a second factor. */
  passcode: Type.Optional(Type.String({ maxLength: 64 })),
  /** The preferred project; ignored if the user has no role in it. */
  project_id: Type.Optional(Type.String({ maxLength: 64 })),
});
export type LogIn = Static<typeof LogIn>;

interface Named {
  readonly id: string;
  readonly name: string;
}

interface TokenBody {
  readonly token: {
    readonly user: Named & { readonly domain: Named };
    readonly project?: Named;
    readonly roles?: readonly Named[];
    readonly expires_at: string;
  };
}

export interface SessionUser {
  readonly user: Named & { readonly domain: Named };
  readonly project: Named | null;
  readonly roles: readonly string[];
  readonly projects: readonly Named[];
  readonly held: HeldRules;
  readonly expires_at: string;
  readonly only: 'all' | 'storage';
}

export class Accounts {
  private readonly ask: CallForClient;
  private readonly only: 'all' | 'storage';

  constructor(ask: CallForClient, only: 'all' | 'storage') {
    this.ask = ask;
    this.only = only;
  }

  /** Returns a new token, scoped to one of the user's projects if there is any. */
  async logIn(input: LogIn, from: string): Promise<string> {
    const user = { name: input.username, domain: { name: input.domain ?? 'Default' } };
    const { passcode } = input;
    const identity = {
      methods: passcode === undefined ? ['password'] : ['password', 'totp'],
      password: { user: { ...user, password: input.password } },
      ...(passcode === undefined ? {} : { totp: { user: { ...user, passcode } } }),
    };
    const reply = await this.post({ identity }, from);
    if (reply.status === 403)
      throw new Failure(
        'denied',
        'enrolment-wanted',
        'Administrators need a second factor. Enrol one to log in',
      );
    return this.settle(reply, input.project_id, from);
  }

  async signOn({ signOn, bearer }: SignOnResult, from: string): Promise<string> {
    const provider = `identity_providers/${encodeURIComponent(signOn.identityProvider)}`;
    const protocol = `protocols/${encodeURIComponent(signOn.protocol ?? 'openid')}`;
    const path = `/identity/v3/OS-FEDERATION/${provider}/${protocol}/auth`;
    const headers = { authorization: `Bearer ${bearer}` };
    return this.settle(await this.ask({ method: 'POST', path, headers, from }), undefined, from);
  }

  /** Scopes the token to the requested project, or else to a default one. */
  private async settle(
    reply: InProcessReply,
    projectId: string | undefined,
    from: string,
  ): Promise<string> {
    const token = tokenOf(reply);
    const { token: known } = JSON.parse(reply.text) as TokenBody;
    const projects = await this.projects(token, from);
    const preferred =
      projects.find(({ id }) => id === projectId) ??
      projects.find(({ id }) => id === known.project?.id) ??
      projects.find(({ name }) => name === known.user.name) ??
      projects[0];
    if (preferred === undefined || preferred.id === known.project?.id) return token;
    return this.enter(token, preferred.id, from);
  }

  async enter(token: string, projectId: string, from: string): Promise<string> {
    const identity = { methods: ['token'], token: { id: token } };
    return tokenOf(await this.post({ identity, scope: { project: { id: projectId } } }, from));
  }

  async who(token: string, from: string): Promise<SessionUser | undefined> {
    const headers = { 'x-auth-token': token, 'x-subject-token': token };
    const path = '/identity/v3/auth/tokens';
    const reply = await this.ask({ method: 'GET', path, headers, from });
    if (reply.status === 401 || reply.status === 404) return undefined;
    if (reply.status !== 200) throw refusal(reply);
    const { user, project, roles, expires_at } = (JSON.parse(reply.text) as TokenBody).token;
    return {
      user,
      expires_at,
      project: project ?? null,
      only: this.only,
      roles: (roles ?? []).map(({ name }) => name),
      projects: await this.projects(token, from),
      held: await this.held(token, from),
    };
  }

  private async held(token: string, from: string): Promise<HeldRules> {
    const path = '/control/v1/me';
    const reply = await this.ask({ method: 'GET', path, headers: { 'x-auth-token': token }, from });
    // The API server may run without the control service.
    if (reply.status === 404) return {};
    if (reply.status !== 200) throw refusal(reply);
    return (JSON.parse(reply.text) as { readonly me: { readonly may: HeldRules } }).me.may;
  }

  async logOut(token: string, from: string): Promise<void> {
    const headers = { 'x-auth-token': token, 'x-subject-token': token };
    const path = '/identity/v3/auth/tokens';
    const reply = await this.ask({ method: 'DELETE', path, headers, from });
    // A token that is already invalid needs no revocation.
    if (reply.status >= 400 && reply.status !== 401 && reply.status !== 404) throw refusal(reply);
  }

  private async projects(token: string, from: string): Promise<readonly Named[]> {
    const path = '/identity/v3/auth/projects';
    const reply = await this.ask({ method: 'GET', path, headers: { 'x-auth-token': token }, from });
    if (reply.status !== 200) throw refusal(reply);
    const { projects } = JSON.parse(reply.text) as { readonly projects: readonly Named[] };
    return projects
      .map(({ id, name }) => ({ id, name }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  }

  private post(auth: object, from: string): Promise<InProcessReply> {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify({ auth });
    return this.ask({ method: 'POST', path: '/identity/v3/auth/tokens', headers, body, from });
  }
}

function tokenOf(reply: InProcessReply): string {
  const token = reply.headers['x-subject-token'];
  if (reply.status === 201 && typeof token === 'string') return token;
  if (reply.status === 401 && reply.headers['openstack-auth-receipt'] !== undefined)
    throw new Failure(
      'denied',
      'passcode-wanted',
      'This account requires a one-time password. Enter the code from your authenticator app',
    );
  throw refusal(reply);
}

function refusal({ status, text }: InProcessReply): Failure {
  const { error } = JSON.parse(text) as { readonly error?: { readonly message?: string } };
  const kind = status === 401 ? 'denied' : status === 429 || status >= 500 ? 'busy' : 'invalid';
  return new Failure(
    kind,
    'log-in-refused',
    error?.message ?? 'The login was refused. Check the user name and password',
  );
}
