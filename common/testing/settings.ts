/** Settings for a fixture. Texts are parsed, and numbers may lie outside their range. */
import { parseSettings, type SettingsDeclaration, type SettingsOf } from '../settings.ts';

export type Overrides<S> = { readonly [K in keyof S]?: S[K] extends object ? S[K] | string : S[K] };

export function settingsWith<D extends SettingsDeclaration>(
  declaration: D,
  overrides: Overrides<SettingsOf<D>> = {},
): SettingsOf<D> {
  const isText = ([name, value]: [string, unknown]) =>
    declaration[name]?.type === 'text' && typeof value === 'string';
  const entries = Object.entries(overrides);
  const section = Object.fromEntries(entries.filter(isText));
  return {
    ...parseSettings({ section: declaration }, { section }).section,
    ...Object.fromEntries(entries.filter((entry) => !isText(entry))),
  };
}
