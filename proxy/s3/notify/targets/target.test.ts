import { expect, test } from 'vitest';
import { parseTarget } from './definition.ts';
import { mayUse } from './target.ts';

test("a target's project names count only in the default domain", async () => {
  const target = parseTarget('hook=http://127.0.0.1:9/').definition;
  const isListed = (displayName: string, domainId: string) =>
    mayUse(target, 'AUTH_1', { findOwner: async ({ id }) => ({ id, displayName, domainId }) });
  expect(await isListed('admin', 'default')).toBe(true);
  expect(await isListed('admin', 'acme')).toBe(false);
  expect(await isListed('shop', 'default')).toBe(false);
});

test('#projects= after other options lists projects, and leaves the token as it is', () => {
  expect(parseTarget('hook=http://127.0.0.1:9/#token=a#b#projects=shop').definition).toMatchObject({
    token: 'a#b',
    projects: ['shop'],
  });
});
