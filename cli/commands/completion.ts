/** `pileus completion SHELL`: generates a completion script from the command declarations. */
import { Argument, Command } from 'commander';
import { renderBash } from '../completion/bash.ts';
import { renderFish } from '../completion/fish.ts';
import { completionTree } from '../completion/tree.ts';
import { renderZsh } from '../completion/zsh.ts';
import { program } from '../program.ts';
import { print } from './options.ts';

const renderers = { bash: renderBash, zsh: renderZsh, fish: renderFish } as const;
type Shell = keyof typeof renderers;

export function completionCommand(): Command {
  return new Command('completion')
    .description('print a script that completes commands and options: . <(pileus completion bash)')
    .addArgument(new Argument('<shell>').choices(Object.keys(renderers)))
    .action((shell: Shell) => print(renderers[shell](completionTree(program())).trimEnd()));
}
