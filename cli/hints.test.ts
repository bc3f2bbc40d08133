import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { shellWord } from '#common/system/environment';
import { makeRunnable } from './hints.ts';
import { programFor } from './program.ts';

const invocation = { programFor, program: "'/my tools/pileus'", data: '/my cloud' };
const expand = (text: string) =>
  text.replaceAll('PROGRAM', "'/my tools/pileus'").replaceAll('DATA', "--data '/my cloud'");

test.each([
  ['run `pileus disk replace d2 MOUNT`.', 'run `PROGRAM disk replace d2 MOUNT DATA`.'],
  ['See pileus status for it', 'See PROGRAM status DATA for it'],
  [
    './pileus down, then pileus up --only all.',
    'PROGRAM down DATA, then PROGRAM up --only all DATA.',
  ],
  [
    'pileus down && pileus up --host ADDRESS',
    'PROGRAM down DATA && PROGRAM up --host ADDRESS DATA',
  ],
  ['pileus backup review cancel 7a, or not', 'PROGRAM backup review cancel 7a DATA, or not'],
  ['pileus logs start --follow', 'PROGRAM logs start --follow DATA'],
  ['`pileus clock` shows it', '`PROGRAM clock DATA` shows it'],
  ["PROGRAM up --data '/a b' again", "PROGRAM up --data '/a b' again"],
  ['run `pileus disk start d1` on m2', 'run `PROGRAM disk start d1 DATA` on m2'],
  // These run in another cloud, or in none.
  ['run there: pileus volume delete 7a', 'run there: PROGRAM volume delete 7a'],
  ['pileus join TOKEN', 'PROGRAM join TOKEN'],
  ['pileus testbed down DIR', 'PROGRAM testbed down DIR'],
])('%s runs as printed', (text, printed) => {
  expect(makeRunnable(expand(text), invocation)).toBe(expand(printed));
});

test('a path or a name that contains the word is no command', () => {
  const text = 'The user pileus owns /srv/pileus up to now; see pileus.log';
  expect(makeRunnable(text, invocation)).toBe(text);
});

test('a shell reads a quoted word unchanged', () => {
  const words = ['/srv/a-1.b', 'my cloud', "it's", '$HOME `id`', '~', '*', 'ü;"\\', ''];
  const script = `printf '%s\\n' ${words.map(shellWord).join(' ')}`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(`${words.join('\n')}\n`);
  expect(shellWord('/srv/a-1.b')).toBe('/srv/a-1.b');
});

test("another machine is not started with this machine's data folder", () => {
  expect(makeRunnable('run `pileus up` on m2', { ...invocation, program: 'pileus' })).toBe(
    'run `pileus up --data ITS_DATA_FOLDER` on m2',
  );
});
