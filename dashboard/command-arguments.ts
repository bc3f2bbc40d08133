/** Builds command arguments so that a user-chosen name with a leading dash is not an option. */

/** The operands must be the command's last arguments. */
export const operands = (...names: readonly string[]): readonly string[] =>
  names.some((name) => name.startsWith('-')) ? ['--', ...names] : names;

export const option = (flag: string, value: string): readonly string[] =>
  value.startsWith('-') ? [`${flag}=${value}`] : [flag, value];

/** An option that is left out when its value is empty. */
export const optional = (flag: string, value: string): readonly string[] =>
  value === '' ? [] : option(flag, value);
