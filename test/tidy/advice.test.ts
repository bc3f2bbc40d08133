/** Every piece of advice about machines and disks has a test that runs it as printed. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { adviceTemplates } from '#membership/advice/advice';
import { root, trackedFiles } from './sources.ts';

function idsIn(files: readonly string[], call: RegExp): Set<string | undefined> {
  const texts = files.map((path) => fs.readFileSync(join(root, path), 'utf8'));
  return new Set(texts.flatMap((text) => [...text.matchAll(call)].map(([, id]) => id)));
}

const sources = trackedFiles().filter((path) => path.endsWith('.ts'));
const ids = Object.keys(adviceTemplates);

test('each piece of advice is printed somewhere', () => {
  const product = sources.filter((path) => /^(membership|failover|hosts|server|cli)\//.test(path));
  const printed = idsIn(product, /\badvice\(\s*'([\w-]+)'/g);
  expect(ids.filter((id) => !printed.has(id))).toEqual([]);
});

test('each piece of advice is followed by a test', () => {
  const tests = sources.filter((path) => path.startsWith('test/'));
  const followed = idsIn(tests, /\b(?:followAdvice|printedCommands)\(\s*'([\w-]+)'/g);
  expect(ids.filter((id) => !followed.has(id))).toEqual([]);
});
