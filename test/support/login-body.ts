import type { CloudInfo } from '#core/control/calls/call-results';

/** The body of a password login with a project scope. */
export function loginBody({ username: name, password, ...login }: CloudInfo['admin']): string {
  const domain = { name: login.domain };
  const identity = { methods: ['password'], password: { user: { name, password, domain } } };
  const scope = { project: { name: login.project, domain } };
  return JSON.stringify({ auth: { identity, scope } });
}
