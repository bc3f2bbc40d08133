import { expect, test } from 'vitest';
import type { Identity } from '../authenticator.ts';
import { namesCaller } from './entries.ts';

test('a name that meant someone else before a region join grants nothing', () => {
  const entries = ['shop:ann', 'shop:*', '*:ann', 'p:u'];
  const matching = (...ambiguousNames: ('user' | 'project')[]) => {
    const identity: Identity = {
      userId: 'u',
      userName: 'ann',
      projectId: 'p',
      projectName: 'shop',
      domainId: 'default',
      domainName: 'Default',
      roles: [],
      reseller: false,
      expiresMs: undefined,
      ambiguousNames,
    };
    return entries.filter((entry) =>
      namesCaller({ identity, referer: undefined }, entry, 'AUTH_other'),
    );
  };
  expect(matching()).toEqual(entries);
  expect(matching('user')).toEqual(['shop:*', 'p:u']);
  expect(matching('project')).toEqual(['*:ann', 'p:u']);
});
