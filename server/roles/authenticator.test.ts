/** The data plane's authenticator. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('loads no library of the control plane', () => {
  const program = `
    import { registerHooks } from 'node:module';
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });
    await import(${JSON.stringify(import.meta.resolve('./authenticator.ts'))});`;
  const loaded = execFileSync(process.execPath, ['--input-type=module', '-e', program]).toString();
  expect(loaded).toContain('identity-follower.ts');
  expect(
    loaded.match(
      /node_modules\/(fastify|ajv|kysely|ldapts|typebox|jose|pg)\/|cloud\/(api|state)\//g,
    ),
  ).toBeNull();
});
