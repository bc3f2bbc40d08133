import { expect, test } from 'vitest';
import { settingsWith } from '#common/testing/settings';
import { memberOf } from '../authenticator.ts';
import { swiftSettings } from '../swift/settings.ts';
import { accessRules, type Caller, findRole, isOwner, isReseller, projectOf } from './caller.ts';

const stranger: Caller = { identity: memberOf('red'), referer: undefined };
const admin = { ...stranger, identity: { ...memberOf('red'), reseller: true } };
const rights = new Map([['AUTH_blue', 'admin' as const]]);

test("an administrator of the cloud or of the account's ACL owns it, unless a signature decides", () => {
  const grant = { account: 'AUTH_blue' };
  const owners = [admin, { ...stranger, rights }];
  const others = [
    stranger,
    { ...stranger, rights, grant },
    { ...stranger, identity: undefined, rights },
  ];
  expect([...owners, ...others].filter((caller) => isOwner(caller, 'AUTH_blue'))).toEqual(owners);
  expect([isReseller(admin), isReseller({ ...admin, grant })]).toEqual([true, false]);
});

test('a role counts only in its own project, which a token may lack', () => {
  const rules = accessRules(settingsWith(swiftSettings, { readerRoles: 'reader' }));
  const reader = { ...stranger, rules, identity: { ...memberOf('red'), roles: ['reader'] } };
  const mayRead = (caller: Caller, account: string) =>
    findRole(caller, account, 's3:GetObject') !== undefined;
  expect([mayRead(reader, 'AUTH_red'), mayRead(reader, 'AUTH_blue')]).toEqual([true, false]);
  const unscoped = { ...stranger, identity: { ...memberOf('red'), projectId: undefined } };
  expect([mayRead(unscoped, 'AUTH_undefined'), projectOf(stranger, 'OTHER_red')]).toEqual([
    false,
    undefined,
  ]);
});

test('every prefix gets its service roles', () => {
  const rules = accessRules(settingsWith(swiftSettings, { serviceRoles: 'A=one,B=two' }));
  expect([...rules.serviceRoles.keys()]).toEqual(['A_', 'B_']);
});
