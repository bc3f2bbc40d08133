import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { messageOf } from '#common/failure';
import { parseTenants, renderTenants, tenantsSchema } from './tenants-file.ts';

const read = (text: string) =>
  parseTenants(text, 'tenants.yaml', { KEY: 'hunter2-secret' }).tenants;
const withBucket = (fields: string) =>
  `projects:\n  p:\n    buckets:\n      abc:\n        ${fields}\n`;

function refusalOf(text: string): string {
  try {
    read(text);
  } catch (error) {
    expect(error).toMatchObject({ code: 'bad-tenants-file' });
    return messageOf(error);
  }
  return 'accepted';
}

test('names stay as they were typed, also through an export', () => {
  const names = ['no', '010', '1e3', '2026-01-01', 'null', '0x1f', '__proto__', '1_000', '12:30'];
  const tenants = read(`projects:\n${names.map((name) => `  ${name}:\n`).join('')}  "<<":`);
  expect([...(tenants.projects?.keys() ?? [])]).toEqual([...names, '<<']);
  const exported = renderTenants(tenants);
  expect(read(exported)).toEqual(tenants);
  const ofHelm = parse(exported.replace(/.*<<.*/, ''), { version: '1.1', mapAsMap: true });
  expect([...ofHelm.get('projects').keys()].sort()).toEqual(names.sort());
});

test('anchors and merges share settings, and a field of its own wins', () => {
  const { projects } = read(`projects:
  p:
    buckets:
      one: &base {quota: 1GiB, versioning: yes}
      two: {quota: 2GiB, <<: *base}`);
  expect(projects?.get('p')?.buckets?.get('two')).toEqual({ quota: 2 ** 31, versioning: 'on' });
});

const explosion = Array.from(
  { length: 9 },
  (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]`,
);

test.each([
  [withBucket('versoning: on'), 'line 5: there is no field versoning here'],
  [withBucket('quota: 1GiB\n        quota: 2GiB'), 'line 6: this name is on line 5 already'],
  [withBucket('expireDays: 010'), 'line 5: expireDays: write the number in plain digits'],
  [withBucket('objects: 1e3'), 'line 5: objects: write the number in plain digits'],
  [withBucket('quota: 10'), 'line 5: quota: The size 10 has no unit'],
  [withBucket('quota:'), 'line 5: quota: it has no value'],
  [withBucket('encryption: maybe'), 'line 5: encryption: expected true or false'],
  [withBucket('quota: !!float 1'), 'line 5: a YAML tag is not allowed'],
  [withBucket('cors: *.example.org'), 'line 5: no anchor'],
  ['projects:\n  p:\n    buckets: [abc]', 'line 3: buckets: expected lines'],
  ['projects:\n  p:\n    buckets: {Abc: {}}', 'line 3: '],
  [
    'projects:\n  p:\n    volumes:\n      v: {snapshots: hourly=2,daily=7}',
    'line 4: this is no field',
  ],
  ['projects:\n\tp: {}', 'line 2 is indented with a tab'],
  ['projects: {}\n---\nusers: {}', 'line 2: a second document'],
  ['# nothing', 'the file is empty'],
  [['a0: &a0 x', ...explosion].join('\n'), 'line 8: the aliases expand'],
])('%j is refused', (text, cause) => {
  expect(refusalOf(text)).toContain(cause);
});

test('one run names every mistake', () => {
  expect(refusalOf(withBucket('quota: much\n        public: maybe'))).toMatch(/line 5.*\n.*line 6/);
});

test.each([
  'hunter2',
  '{hunter2}',
  '{secret: hunter2}',
  '{secret:hunter2}',
  '{secretEnv: hunter2}',
  '{secretFile: hunter2}',
  '{secretEnv: *hunter2}',
  '{secretEnv: !hunter2 }',
  '{secretEnv: "a" hunter2}',
  '{secretEnv: "\\Uhunter2x"}',
  '|hunter2',
])('the misplaced secret in %s is not quoted', (key) => {
  const refusal = refusalOf(`users:\n  ann:\n    keys:\n      ann-key: ${key}`);
  expect(refusal).toContain('line 4');
  expect(refusal).not.toContain('hunter');
});

test('the schema takes what the check takes, and no unknown field', () => {
  const isValid = new Ajv({ allowUnionTypes: true }).compile(tenantsSchema);
  const text = `users: {ann: {roles: {p: member}, keys: {ann-key: {secretEnv: KEY, expires: 2030-01-01}}}}
${withBucket('{quota: 1GiB, versioning: on, public: false, expireDays: none, cors: [https://a.example]}')}    quotas: {objectBytes: 1TiB, volume.snapshots: 9}`;
  const exported = renderTenants(read(text));
  expect(exported).not.toContain('hunter2');
  for (const one of [text, exported]) expect(isValid(parse(one)), one).toBe(true);
  expect(isValid(parse(withBucket('versoning: on')))).toBe(false);
});
