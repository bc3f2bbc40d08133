/** The data plane's authenticator. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import type { ObjectIdentity } from '#core/identity/follower';
import { adaptIdentity } from './authenticator.ts';

test('loads no library of the control plane', () => {
  const program = `
    import { registerHooks } from 'node:module';
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });
    await import(${JSON.stringify(import.meta.resolve('./authenticator.ts'))});`;
  const loaded = execFileSync(process.execPath, ['--input-type=module', '-e', program]).toString();
  expect(loaded).toContain('identity-follower.ts');
  expect(
    loaded.match(
      /node_modules\/(fastify|ajv|kysely|ldapts|typebox|jose|pg)\/|core\/(api|state)\//g,
    ),
  ).toBeNull();
});

test('a token names the key that obtained it', async () => {
  const user = { id: 'u', name: 'ann', domain: { id: 'default' } };
  const info = { user, scope: { kind: 'system' }, roles: [], accessKeyHash: 'ab' };
  const source = new Proxy({} as ObjectIdentity, { get: () => async () => info });
  expect(await adaptIdentity(source).validateToken('token')).toMatchObject({ accessKeyHash: 'ab' });
});

test.each([
  ['admin', false, true],
  ['admin@oslo', true, true],
  ['admin@oslo', false, false],
])(
  'an admin of %s (renamed by a join: %s) has all accounts: %s',
  async (name, wasAdminProject, reseller) => {
    const domain = { id: 'default', name: 'Default' };
    const access = {
      user: { id: 'u', name: 'ann', domain },
      scope: { kind: 'project', id: 'p', name, domain },
      roles: [{ name: 'admin' }],
      wasAdminProject,
    };
    const source = new Proxy({} as ObjectIdentity, { get: () => async () => access });
    expect((await adaptIdentity(source).s3Secret('key'))?.identity.reseller).toBe(reseller);
  },
);
