import { expect, test } from 'vitest';
import type { Identity } from '../authenticator.ts';
import { type AccessRules, rulesOf } from './caller.ts';
import { entriesOf, entryMatchesCaller, findReferrerEntry, isPublicEntry } from './entries.ts';

const ann: Identity = {
  userId: 'u',
  userName: 'ann',
  projectId: 'p',
  projectName: 'shop',
  domainId: 'default',
  domainName: 'Default',
  roles: [],
  reseller: false,
  expiresMs: undefined,
};
const entries = ['shop:ann', 'shop:*', '*:ann', 'p:ann', 'p:u'];
const matching = (identity: Identity) =>
  entries.filter((entry) =>
    entryMatchesCaller({ identity, referer: undefined }, entry, 'AUTH_other'),
  );

test('a name that meant someone else before a region join grants nothing', () => {
  expect(matching(ann)).toEqual(entries);
  expect(matching({ ...ann, ambiguousNames: ['user'] })).toEqual(['shop:*', 'p:u']);
  expect(matching({ ...ann, ambiguousNames: ['project'] })).toEqual(['*:ann', 'p:ann', 'p:u']);
});

test('an IAM user does not get the grants of a Keystone user of the same name', () => {
  expect(matching({ ...ann, projectName: undefined, policies: [] })).toEqual(['p:ann', 'p:u']);
});

test("a role matches only in the container's own project", () => {
  const caller = { identity: { ...ann, roles: ['Reader'] }, referer: undefined };
  expect(entryMatchesCaller(caller, 'reader', 'AUTH_p')).toBe(true);
  expect(entryMatchesCaller(caller, 'reader', 'AUTH_other')).toBe(false);
});

const matches = (entry: string, identity: Partial<Identity>, rules?: Partial<AccessRules>) => {
  const caller = { identity: { ...ann, ...identity }, referer: undefined };
  return entryMatchesCaller(
    { ...caller, rules: { ...rulesOf(caller), ...rules } },
    entry,
    'AUTH_p',
  );
};

test('names match only in the default domain', () => {
  expect(matching({ ...ann, domainId: 'other' })).toEqual(['p:u']);
  expect(matching({ ...ann, userDomainId: 'other' })).toEqual(['p:u']);
});

test('a word matches a held role, or the name of the project unless that is a role', () => {
  const projects = { projectsInAcls: true };
  expect(matches('shop', {}, projects)).toBe(true);
  expect(matches('shop', {}, { projectsInAcls: false })).toBe(false);
  expect(matches('other', { roles: ['another'] }, projects)).toBe(false);
  expect(matches('admin', { projectName: 'admin' }, projects)).toBe(false);
  expect(matches('.rlistings', { roles: ['.rlistings'] })).toBe(false);
  expect(matches(':u', { roles: [':u'] })).toBe(false);
  expect(entriesOf({ acl: 'a,,b,' }, 'acl')).toEqual(['a', 'b']);
});

test.each([
  ['http://a.example/', '.r:a.example', true],
  ['http://a.example/', '.r:.example', true],
  ['http://a.example/', '.r:example', false],
  ['http://a.example/', '.r:.other', false],
  ['http://a.example/', '.r:*,.r:-.example', false],
  ['http://a.example/', '.r:*,.r:-.other', true],
  ['http://a.example/', '.r:-a.example,.r:*', true],
  ['http://a.example/', 'pr:*', false],
  ['a.example', '.r:a.example', false],
])('the referrer %s is admitted by %s: %s', (referer, acl, isAdmitted) => {
  expect(findReferrerEntry(referer, acl.split(',')) !== undefined).toBe(isAdmitted);
  expect(isPublicEntry('.r:-*')).toBe(false);
});
