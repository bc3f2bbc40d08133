import type { CompletionNode, CompletionOption } from './tree.ts';

export function renderBash(tree: readonly CompletionNode[]): string {
  const valued = uniqueOptions(tree).filter(({ value }) => value !== 'none');
  return `# Completion of pileus for bash, made by \`pileus completion bash\`.
_pileus() {
  local word=\${COMP_WORDS[COMP_CWORD]} chain='' words='' at
  for ((at = 1; at < COMP_CWORD; at++)); do
    case "$chain \${COMP_WORDS[at]}" in
      ${subcommandPaths(tree).join(' | ')}) chain="$chain \${COMP_WORDS[at]}" ;;
    esac
  done
  COMPREPLY=()
  case "\${COMP_WORDS[COMP_CWORD - 1]}" in
${valued.map(valueCase).join('\n')}
  esac
  case "$chain" in
${tree.map((node) => `    ${commandPathOf(node)}) words='${wordsOf(node).join(' ')}' ;;`).join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}
complete -o default -F _pileus pileus
`;
}

/** Each word has a leading space, as in the generated scripts. */
export const commandPathOf = ({ words }: CompletionNode): string =>
  `'${words.map((word) => ` ${word}`).join('')}'`;

export const subcommandPaths = (tree: readonly CompletionNode[]): string[] =>
  tree.filter(({ words }) => words.length > 0).map(commandPathOf);

const wordsOf = ({ commands, options }: CompletionNode): string[] => [
  ...commands.map(({ name }) => name),
  ...options.flatMap(({ flags }) => flags),
];

/** An option takes the same kind of argument in every command, so one entry is enough. */
export function uniqueOptions(tree: readonly CompletionNode[]): CompletionOption[] {
  const byName = new Map<string, CompletionOption>();
  for (const option of tree.flatMap(({ options }) => options))
    if (!byName.has(option.flags.join())) byName.set(option.flags.join(), option);
  return [...byName.values()];
}

function valueCase({ flags, value }: CompletionOption): string {
  const head = `    ${flags.join(' | ')})`;
  if (value === 'folder')
    return `${head} compopt -o filenames; mapfile -t COMPREPLY < <(compgen -d -- "$word"); return ;;`;
  if (typeof value === 'string') return `${head} return ;;`;
  return `${head} COMPREPLY=($(compgen -W '${value.join(' ')}' -- "$word")); return ;;`;
}
