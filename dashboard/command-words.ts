/** Names as arguments of a command. Anyone in a project chooses names, and one that begins with a dash must not become an option. */

/** They are the last words of the command. */
export const operands = (...names: readonly string[]): readonly string[] =>
  names.some((name) => name.startsWith('-')) ? ['--', ...names] : names;

export const option = (flag: string, value: string): readonly string[] =>
  value.startsWith('-') ? [`${flag}=${value}`] : [flag, value];

/** An option that is left out when its value is empty. */
export const optional = (flag: string, value: string): readonly string[] =>
  value === '' ? [] : option(flag, value);
