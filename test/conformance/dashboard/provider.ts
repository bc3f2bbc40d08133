/** Single sign-on through a real OpenID Connect provider and its login pages. */
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Provider } from 'oidc-provider';
import { expect } from 'vitest';
import type { TestCloud } from '../../support/cloud.ts';
import type { ProjectClient } from '../../support/project-client.ts';
import type { DashboardUser } from './dashboard-user.ts';

interface World {
  readonly person: DashboardUser;
  readonly cloud: Pick<TestCloud, 'data' | 'info'>;
  readonly client: Pick<ProjectClient, 'call'>;
}

/** Logs in through the provider, as a member of the project that the mapping assigns. */
export async function signOn({ person, cloud, client }: World): Promise<void> {
  const { page } = person;
  const provider = await startProvider(new URL('sign-on/back', cloud.info.endpoints.dashboard));
  try {
    await register(client, provider.issuer);
    writeFileSync(join(cloud.data, 'single-sign-on.yaml'), JSON.stringify(provider.signOns), {
      mode: 0o600,
    });
    await page.goto(person.home);
    await person.link('Log in with Acme & <b>Sons</b>').click();
    await page.getByLabel('Name over there').fill('grace');
    await person.button('Enter').click();
    await person.link('Home').waitFor();
    expect(await page.getByLabel('Project', { exact: true }).textContent()).toBe('navy');
    // A login that is canceled at the provider is reported in the dashboard.
    await person.logOut();
    await page.context().clearCookies();
    await person.link('Log in with Acme & <b>Sons</b>').click();
    await person.button('Refuse').click();
    await page.getByText('Single sign-on failed').waitFor();
    const elsewhere = person.faults.splice(0).filter((one) => !one.includes(provider.issuer));
    expect(elsewhere).toEqual([]);
  } finally {
    await provider.close();
  }
}

/** The provider's default pages would fetch an external font. */
const logInPage = `<!doctype html><title>Acme</title><form method="post">
  <label>Name over there <input name="name"></label>
  <button>Enter</button> <button formaction="?refuse">Refuse</button></form>`;

async function startProvider(back: URL) {
  let answer: ((request: IncomingMessage, response: ServerResponse) => unknown) | undefined;
  const server = createServer((request, response) => void answer?.(request, response));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = { client_id: 'pileus', client_secret: 'a secret: 100 % &c.' };
  const provider = new Provider(issuer, {
    clients: [{ ...client, redirect_uris: [back.href] }],
    claims: { openid: ['sub'], profile: ['name'], email: ['email'] },
    features: { devInteractions: { enabled: false } },
    interactions: { url: (_context, { uid }) => `/people/${uid}` },
    findAccount: (_context, id) => ({
      accountId: id,
      claims: () => ({ sub: id, name: `${id} <i>Hopper</i>`, email: `${id}@example.org` }),
    }),
    // Skips the consent page.
    loadExistingGrant: async ({ oidc }) => {
      const accountId = oidc.session?.accountId ?? '';
      const grant = new provider.Grant({ clientId: client.client_id, accountId });
      grant.addOIDCScope('openid profile email');
      await grant.save();
      return grant;
    },
  });
  const others = provider.callback();
  answer = async (request, response) => {
    if (!request.url?.startsWith('/people/')) return others(request, response);
    if (request.method === 'GET')
      return response.writeHead(200, { 'content-type': 'text/html' }).end(logInPage);
    const accountId = new URLSearchParams(await text(request)).get('name') ?? '';
    const result = request.url.endsWith('?refuse')
      ? { error: 'access_denied' }
      : { login: { accountId } };
    return provider.interactionFinished(request, response, result);
  };
  const { client_id: clientId, client_secret: clientSecret } = client;
  const title = 'Acme & <b>Sons</b>';
  return {
    issuer,
    signOns: { acme: { title, issuer, clientId, clientSecret, identityProvider: 'acme' } },
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function register(client: World['client'], issuer: string): Promise<void> {
  const root = '/identity/v3/OS-FEDERATION';
  const remote = [{ type: 'OIDC-sub' }, { type: 'OIDC-name' }];
  const projects = [{ name: 'navy', roles: [{ name: 'member' }] }];
  const rules = [{ local: [{ user: { id: '{0}', name: '{1}' } }, { projects }], remote }];
  await client.call('PUT', `${root}/mappings/acme`, { mapping: { rules } });
  const provider = { enabled: true, remote_ids: [issuer] };
  await client.call('PUT', `${root}/identity_providers/acme`, { identity_provider: provider });
  const protocol = { mapping_id: 'acme' };
  await client.call('PUT', `${root}/identity_providers/acme/protocols/openid`, { protocol });
}
