import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Alias } from 'yaml';
import { findUserDataProblem } from './cloud-config.ts';

const problemOf = (text: string) => findUserDataProblem(Buffer.from(`#cloud-config\n${text}`));

test.each([
  '',
  '---\nhostname: shop\r\nruncmd:\r\n  - id\r\n',
  'write_files:\n  - content: |\n      all:\n      \tmake\n    path: "a\tb" #\tnote\n',
  'a: &one [1]\nb: *one\nc: !!binary aGk=\nd: "x"#note\n',
  'runcmd:\n  - "echo one\ntwo"\n',
  'runcmd:\n  - [echo,\none]\n',
  'package_update: true\npackage_update: true\n',
  'users:\n  - &user {name: ann, shell: /bin/sh}\n  - <<: *user\n    name: bob\n',
  'runcmd:\n  - curl http://example.org/?a=1\n  - [curl, "http://example.org/?a=1"]\n',
  'runcmd:\n  - [tar, -xf, -]\n  - [su, -, ann]\n',
])('cloud-init reads the cloud-config %j', (text) => {
  expect(problemOf(text)).toBeUndefined();
});

test.each([
  ['runcmd:\n\t- id\n', 'line 3 has a tab'],
  ['a: |\n  b\nhostname:\tshop\n', 'line 4 has a tab'],
  ['runcmd:\n  - echo\tone\n', 'line 3 has a tab'],
  ['a: b\nruncmd:\n\u00a0\u00a0- id\n', 'line 4 has a no-break space'],
  ['users:\n\u00a0\u00a0- name: ann\n', 'line 3 has a no-break space'],
  ['hostname: "shop\n', 'is not valid YAML'],
  ['runcmd:\n  - *.sh\n', 'line 3 is not valid YAML'],
  ['runcmd:\n  - [curl, http://example.org/?a=1]\n', 'line 3 is not valid YAML'],
  ['hostname: {{ name }}\n', 'line 2 is not valid YAML'],
  ['password: !secret\n', 'line 2 is not valid YAML'],
  ['a: 1\n---\nb: 2\n', 'line 3 is not valid YAML'],
  ['a: \x1b[0m\n', 'line 2 has a control character'],
  ['- git\n', 'line 2 is not a YAML mapping'],
  ['runcmd: [a]\nruncmd: [b]\n', 'line 3 repeats a key'],
])('the cloud-config %j is refused: %s', (text, problem) => {
  expect(problemOf(text)).toContain(problem);
});

test.each([
  [Buffer.from('\ufeff#cloud-config\n'), 'byte order mark'],
  [Buffer.from('\ufeff#!/bin/sh\n', 'utf16le'), 'byte order mark'],
  [gzipSync('#cloud-config\n\ta: b'), 'line 2 has a tab'],
  [gzipSync('#cloud-config\n').subarray(0, 15), 'gzip data is damaged'],
])('data that cloud-init cannot run is refused (%#)', (data, problem) => {
  expect(findUserDataProblem(data)).toContain(problem);
});

test('the aliases of a cloud-config are checked in one pass', () => {
  const search = vi.spyOn(Alias.prototype, 'resolve');
  onTestFinished(() => search.mockRestore());
  expect(problemOf(`a: &a 1\nb: [${'*a,'.repeat(100)}]\nc: *c`)).toContain('line 4');
  expect(search).not.toHaveBeenCalled();
});

test('a script may have Windows line ends, which cloud-init converts', () => {
  expect(findUserDataProblem(Buffer.from('#!/bin/sh\r\nid\r\n'))).toBeUndefined();
});

test.each(['{"ignition":\t{}}', '\ufeff#ps1\r\n', '## template: jinja\n#cloud-config\n{% if %}'])(
  'data for another reader passes: %j',
  (text) => expect(findUserDataProblem(Buffer.from(text))).toBeUndefined(),
);

test('a large compressed script passes', () => {
  expect(findUserDataProblem(gzipSync(`#!/bin/sh\n${'id\n'.repeat(100_000)}`))).toBeUndefined();
});
