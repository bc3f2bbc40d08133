import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { messageOf } from '#common/failure';
import { withCode } from '#common/testing/failures';
import { printableText } from '../../commands/printable.ts';
import { parseTenants, readTenantsInput, renderTenants, tenantsSchema } from './tenants-file.ts';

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

test('an export holds nothing that a terminal acts on, and keeps every name', () => {
  const names = ['\u2068שכר\u2069', 'a\u202eb', 'a\x1b[2J', 'a\x7f\x85b', 'a\nb', '“a”', 'a\u200b'];
  const rules = names.map((name) => [name, { prefix: `${name} `, expireDays: 1 }]);
  const buckets = { abc: { lifecycle: Object.fromEntries(rules), policy: { Statement: names } } };
  const tenants = read(
    printableText(
      JSON.stringify({ projects: Object.fromEntries(names.map((one) => [one, { buckets }])) }),
    ),
  );
  const exported = renderTenants(tenants);
  expect([printableText(exported), read(exported)]).toEqual([exported, tenants]);
  expect(Object.keys(parse(exported).projects).sort()).toEqual(names.sort());
});

test.each([
  '---\nprojects: {p: {}}\n---\n',
  '# made by a loop\n---\n# nothing\n---\nprojects: {p: {}}\n...\n---\n---',
  'x-base: &base {}\nprojects: {p: *base}',
])('the leftovers of a template do no harm in %j', (text) => {
  expect([...(read(text).projects?.keys() ?? [])]).toEqual(['p']);
});

test('standard input is refused at the limit, and not read to its end', async () => {
  let mib = 0;
  async function* endless() {
    for (const chunk = Buffer.alloc(2 ** 20, ' '); ; mib++) yield chunk;
  }
  await expect(readTenantsInput({}, endless())).rejects.toThrow(
    withCode('unreadable-text', '32 MiB'),
  );
  expect(mib).toBe(32);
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
  ['projects:\n  “shop”:', 'line 2: a typographic quote'],
  [withBucket('lifecycle: {old: {prefix: ‘tmp/’, expireDays: 7}}'), 'line 5: a typographic quote'],
  [withBucket('lifecycle: {old: {prefix: tmp/\u00a0, expireDays: 7}}'), 'character U+00A0'],
  ['projects:\n  sh\u200bop:', 'line 2: the invisible character U+200B'],
  [withBucket('tags: {team: R&D}'), 'line 5: team: a tag has only letters'],
  ['users: {ann: {keys: {ann-key: {suspended: false}}}}', 'pileus user key resume'],
  [withBucket(`policy: {a: &a ${'x'.repeat(9_000)}, b: [${'*a,'.repeat(99)}]}`), 'too large'],
  [withBucket(`policy: '{a: &a x, b: *a}'`), 'no anchor'],
  [
    `x-0: &a0 x\n${Array.from({ length: 40 }, (_, at) => `x-${at + 1}: &a${at + 1} [*a${at}]\n`).join('')}`,
    'line 33: this is nested',
  ],
  ['['.repeat(100_000), 'line 1: this is nested'],
  ['{"n":1}\n'.repeat(300_000), 'line 2: this is not YAML'],
  ['# nothing', 'the file is empty'],
  [['a0: &a0 x', ...explosion].join('\n'), 'line 8: the aliases expand'],
])('file %# is refused with its cause', (text, cause) => {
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
