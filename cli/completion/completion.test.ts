/** Shell completion offers every declared command and option. */
// @slow
import { execFileSync } from 'node:child_process';
import { Command, Option } from 'commander';
import { expect, test } from 'vitest';
import { renderBash } from './bash.ts';
import { renderFish } from './fish.ts';
import { completionTree } from './tree.ts';
import { renderZsh } from './zsh.ts';

const program = new Command('pileus');
const volume = new Command('volume').description("a group's: words");
volume.addCommand(
  new Command('create')
    .description('make one')
    .option('--data <dir>', 'the folder')
    .addOption(new Option('--kind <kind>', 'of disk').choices(['fast', 'large']))
    .addOption(new Option('--obsolete').hideHelp()),
);
program.addCommand(volume).addCommand(new Command('up').option('--json', 'print JSON'));
const tree = completionTree(program);

/** The completions of the last word. */
function offered(...words: string[]): string[] {
  const script = `${renderBash(tree)}
    compopt() { :; }
    COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _pileus; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const printed = execFileSync('bash', ['-c', script, 'bash', 'pileus', ...words], {
    cwd: '/usr',
    encoding: 'utf8',
  });
  return printed.trim().split('\n');
}

test('bash completes commands, options and their values', () => {
  expect(offered('')).toEqual(['volume', 'up', '--help', '-h']);
  expect(offered('volume', 'c')).toEqual(['create']);
  expect(offered('volume', 'create', '--')).toEqual(['--data', '--kind', '--help']);
  expect(offered('volume', 'create', '--kind', '')).toEqual(['fast', 'large']);
  expect(offered('volume', 'create', '--data', 'li')).toContain('lib');
  // An option's value is not treated as a command.
  expect(offered('volume', 'create', '--kind', 'up', '--j')).toEqual(['']);
});

test('zsh and fish get each word with its description, quoted', () => {
  expect(renderZsh(tree)).toContain(`commands=('volume:a group'\\''s\\: words' 'up:')`);
  expect(renderFish(tree)).toContain(`-f -a volume -d 'a group\\'s: words'`);
  expect(renderFish(tree)).toContain(`-l kind -x -a 'fast large' -d 'of disk'`);
  expect(`${renderZsh(tree)}${renderFish(tree)}`).not.toContain('obsolete');
});
