import { commandPathOf, subcommandPaths } from './bash.ts';
import type { CompletionNode, CompletionOption } from './tree.ts';

export function renderFish(tree: readonly CompletionNode[]): string {
  return `# Completion of pileus for fish, made by \`pileus completion fish\`.
function __pileus_at --description 'whether the command line has come to this command'
    set -l chain ''
    for word in (commandline -opc)[2..]
        switch "$chain $word"
            case ${subcommandPaths(tree).join(' ')}
                set chain "$chain $word"
        end
    end
    test "$chain" = "$argv[1]"
end
${tree.flatMap(linesOf).join('\n')}
`;
}

function linesOf(node: CompletionNode): string[] {
  const at = `complete -c pileus -n "__pileus_at ${commandPathOf(node)}"`;
  // Files are offered only for commands without subcommands.
  const only = node.commands.length > 0 ? ' -f' : '';
  return [
    ...node.commands.map(({ name, about }) => `${at}${only} -a ${name} -d ${quoted(about)}`),
    ...node.options.map((option) => `${at} ${flagsOf(option)} -d ${quoted(option.about)}`),
  ];
}

function flagsOf({ flags, value }: CompletionOption): string {
  const names = flags.map((flag) =>
    flag.startsWith('--') ? `-l ${flag.slice(2)}` : `-s ${flag.slice(1)}`,
  );
  const values =
    value === 'none'
      ? []
      : value === 'folder'
        ? ['-x', "-a '(__fish_complete_directories)'"]
        : typeof value === 'string'
          ? ['-r']
          : ['-x', `-a '${value.join(' ')}'`];
  return [...names, ...values].join(' ');
}

const quoted = (text: string): string =>
  `'${text.replace(/\s+/g, ' ').replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
