// @covers proxy
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const proxy = join(import.meta.dirname, '..');
const sources = globSync('**/*.ts', { cwd: proxy }).filter((path) => !path.endsWith('.test.ts'));

test.each([
  ['evaluatePolicy', ['access/policy-search.ts']],
  ['PolicySearch', ['access/decide.ts']],
  ['findRole', ['access/decide.ts']],
  ['findAclGrant', ['access/decide.ts']],
])('%s is used only on behalf of decide', (name, users) => {
  const imports = new RegExp(`^import \\{[^}]*\\b${name}\\b`, 'm');
  const found = sources.filter((path) => imports.test(readFileSync(join(proxy, path), 'utf8')));
  expect(found).toEqual(users);
});

test('an invented request only explains, and refuses nothing', () => {
  const textOf = (path: string) => readFileSync(join(proxy, path), 'utf8');
  const inventing = sources.filter((path) => /\bprincipalFor\b/.test(textOf(path)));
  expect(inventing.sort()).toEqual([
    'access/explain/bucket-access.ts',
    'access/explain/list-access.ts',
  ]);
  expect(inventing.filter((path) => /'denied'|validateToken/.test(textOf(path)))).toEqual([]);
});
