import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { serverCommandFor } from '../commands/server.ts';
import { credentialsIn } from './credentials.ts';
import { parsePorts } from './ports.ts';
import { readUserData } from './user-data.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-servers-'));
for (const name of ['log', 'disk']) fs.mkdirSync(join(folder, name));
afterAll(() => fs.rmSync(folder, { recursive: true }));

test('a verb is a folder only if it exists, and nothing else names a server', () => {
  const verbs = ['list', '--json list', 'create disk', 'log web', 'log disk --lines 5'];
  const folders = ['./list', 'lists', '/a list', 'log', 'log disk /b --quiet', '-S list data'];
  const takesFolders = (line: string) =>
    serverCommandFor(line.split(' ')).registeredArguments.length > 0;
  const before = process.cwd();
  process.chdir(folder);
  try {
    expect([...verbs, ...folders].filter(takesFolders)).toEqual(folders);
  } finally {
    process.chdir(before);
  }
});

test('ports are single, ranges or lists', () => {
  expect(parsePorts('80, 5000-5010/UDP')).toEqual([
    { protocol: 'tcp', first: 80, last: 80 },
    { protocol: 'udp', first: 5000, last: 5010 },
  ]);
  for (const text of ['0', '65536', '90-80', '8080:80', '8,080', '53/icmp'])
    expect(() => parsePorts(text)).toThrow(withCode('bad-input'));
});

test('user data reaches cloud-init in a form that it runs, or is refused', () => {
  const read = (content: string | Buffer) => {
    fs.writeFileSync(join(folder, 'data'), content);
    return readUserData(join(folder, 'data'));
  };
  for (const encoding of ['utf8', 'utf16le'] as const)
    expect(`${read(Buffer.from('\ufeff#!/bin/sh\r\nid\r\n', encoding))}`).toBe('#!/bin/sh\nid\n');
  expect(read(gzipSync('#!/bin/sh'))).toEqual(gzipSync('#!/bin/sh'));
  for (const text of [
    '',
    'packages: [git]',
    '#cloud-init\n',
    '#cloud-config\na:\n\t- b',
    '#!'.repeat(30_000),
  ])
    expect(() => read(text)).toThrow(withCode('bad-user-data'));
});

test('an incomplete environment is refused', async () => {
  await expect(credentialsIn({ OS_CLOUD: 'lab' })).rejects.toThrow(withCode('bad-environment'));
});
