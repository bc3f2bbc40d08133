import { commandPathOf, subcommandPaths, uniqueOptions } from './bash.ts';
import type { CompletionNode, CompletionOption } from './tree.ts';

export function renderZsh(tree: readonly CompletionNode[]): string {
  const valued = uniqueOptions(tree).filter(({ value }) => value !== 'none');
  return `#compdef pileus
# Completion of pileus for zsh, made by \`pileus completion zsh\`.
_pileus() {
  local chain='' at
  local -a commands options
  for ((at = 2; at < CURRENT; at++)); do
    case "$chain \${words[at]}" in
      (${subcommandPaths(tree).join('|')}) chain="$chain \${words[at]}" ;;
    esac
  done
  case "\${words[CURRENT - 1]}" in
${valued.map(valueCase).join('\n')}
  esac
  case "$chain" in
${tree.map(nodeCase).join('\n')}
  esac
  if [[ "\${words[CURRENT]}" != -* ]]; then
    if ((\${#commands})); then _describe command commands; return; fi
    _files && return
  fi
  _describe option options
}
if [[ "\${funcstack[1]}" = _pileus ]]; then _pileus "$@"; else compdef _pileus pileus; fi
`;
}

function valueCase({ flags, value }: CompletionOption): string {
  const head = `    (${flags.join('|')})`;
  if (value === 'folder') return `${head} _files -/; return ;;`;
  if (typeof value === 'string') return `${head} _files; return ;;`;
  return `${head} compadd -- ${value.join(' ')}; return ;;`;
}

function nodeCase(node: CompletionNode): string {
  const commands = node.commands.map(({ name, about }) => described(name, about));
  const options = node.options.flatMap(({ flags, about }) =>
    flags.map((flag) => described(flag, about)),
  );
  return `    (${commandPathOf(node)})
      commands=(${commands.join(' ')})
      options=(${options.join(' ')}) ;;`;
}

const described = (word: string, about: string): string =>
  `'${`${word}:${about.replace(/\s+/g, ' ').replaceAll('\\', '').replaceAll(':', '\\:')}`.replaceAll("'", "'\\''")}'`;
