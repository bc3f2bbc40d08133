/**
 * Prints random error messages and sentences of the manual for review:
 * `node test/tidy/sample-wording.ts SEED [COUNT]`.
 */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { seededRandom } from '#common';
import { root } from './sources.ts';

const [seed = 1, count = 40] = process.argv.slice(2).map(Number);
const random = seededRandom(seed);
const files = execFileSync('git', ['ls-files'], { cwd: root, encoding: 'utf8' }).split('\n');
const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');

/** Matches `new Failure(kind, code, message)` and a module's `xFailure(code, message)`. */
const message = /Failure\(\s*(?:'[\w-]+',\s*){1,2}(['"`])((?:\\.|(?!\1).)* (?:\\.|(?!\1).)*)\1/g;
const errors = files
  .filter(
    (path) => path.endsWith('.ts') && !/^test\/|\.(test|contract)\.ts$|\/testing\//.test(path),
  )
  .flatMap((path) => [...read(path).matchAll(message)].map((match) => `${path}: ${match[2]}`));

const sentences = files
  .filter((path) => /^(docs\/.*|README|.*\/DESIGN)\.md$/.test(path))
  .flatMap((path) =>
    read(path)
      .replace(/^```.*?^```/gms, '')
      .replace(/^(?:[#|]| {4}).*/gm, '')
      .split(/(?<=[a-z`)]\.)\s+(?=[A-Z`*-])|\n\n/)
      .map((sentence) => sentence.replace(/\s+/g, ' ').trim())
      .filter((sentence) => sentence.endsWith('.') && sentence.length > 30)
      .map((sentence) => `${path}: ${sentence}`),
  );

for (const [name, all] of Object.entries({ errors, sentences })) {
  console.log(`\n${Math.min(count, all.length)} of ${all.length} ${name}`);
  for (let drawn = 0; drawn < count && all.length > 0; drawn++)
    console.log(...all.splice(random.below(all.length), 1));
}
