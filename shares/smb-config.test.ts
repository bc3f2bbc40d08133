/** What users choose must not become configuration or another's account. */
import { expect, test } from 'vitest';
import { parseNetwork } from '#common/input/networks';
import { isShareName } from '#common/share-plan';
import { withCode } from '#common/testing/failures';
import { renderAccounts, usableLogins } from './smb-config.ts';

const loginOf = (accessKey: string) => ({
  accessKey,
  secretKey: 's',
  projectId: 'p',
  mayWrite: true,
});

test('a key that is no plain user name gets no account', () => {
  const keys = ['a:0:0', 'a\nb', '_root', '_files', '+a', 'a b', '%U', 'a\\b', 'a@b', '', 'fine.1'];
  expect(usableLogins(keys.map(loginOf))).toEqual([loginOf('fine.1')]);
});

test("no key displaces another project's that differs in case", () => {
  for (const [plain, other] of [
    ['AB12'.repeat(5), 'ab12'.repeat(5)],
    ['ab12'.repeat(8), 'AB12'.repeat(8)],
    ['backup', 'BACKUP'],
  ] as const) {
    const logins = [loginOf(plain), loginOf(other), { ...loginOf(other), projectId: 'q' }];
    const names = usableLogins(logins).map(({ accessKey }) => accessKey);
    expect(names).toEqual([plain, `${other}~p`, `${other}~q`]);
  }
});

test("a group keeps its number when another project's accounts go", () => {
  const groupIds = new Map<string, number>();
  const [one, two] = ['one', 'two'].map((projectId, uid) => ({
    ...loginOf(projectId),
    projectId,
    uid,
    ntHash: '',
  }));
  const lastLine = (accounts: (typeof one)[]) =>
    renderAccounts(
      accounts.filter((each) => each !== undefined),
      groupIds,
    )
      .passwd.split('\n')
      .at(-2);
  expect(lastLine([one, two])).toBe('two:x:1:100001::/:/bin/false');
  expect(lastLine([two])).toBe('two:x:1:100001::/:/bin/false');
});

test('a name or a network cannot carry configuration', () => {
  const names = ['a]\n[b', 'a\n', 'global', 'homes', 'ipc$', 'A', '%u', '../a', 'a"', '-a', ''];
  expect([...names, 'x'.repeat(64), 'pvc-1'].filter(isShareName)).toEqual(['pvc-1']);
  for (const text of [
    '*',
    '10.0.0.0/8; }',
    '@group',
    'host',
    '10.0.0.0/33',
    '10.1',
    'fe80::1%a',
    '',
  ])
    expect(() => parseNetwork(text), text).toThrow(withCode('bad-network'));
  expect([' 10.0.0.7', '2001:DB8:0::/32', '1.2.3.4/0'].map(parseNetwork)).toEqual([
    '10.0.0.7/32',
    '2001:db8::/32',
    '0.0.0.0/0',
  ]);
});
