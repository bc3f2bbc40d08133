/** The state of a stack form: template, files and parameter values. */
import type { Parameters, StackInput } from '../../api/stack-input.ts';

export interface Draft {
  readonly template: string;
  readonly files: Readonly<Record<string, string>>;
  readonly environments: readonly string[];
  /** Only edited values. The other parameters use the template's defaults. */
  readonly values: Readonly<Record<string, string>>;
}

export const noDraft: Draft = { template: '', files: {}, environments: [], values: {} };

export const inputOf = ({
  template,
  files,
  environments,
  values,
}: Draft): StackInput & { readonly template: string } => ({
  template,
  ...(Object.keys(files).length === 0 ? {} : { files }),
  ...(environments.length === 0 ? {} : { environment_files: environments }),
  parameters: values,
});

export const missingIn = (parameters: Parameters, values: Draft['values']): readonly string[] =>
  Object.entries(parameters)
    .filter(([name, one]) => one.Default === undefined && one.Value === undefined && !values[name])
    .map(([name]) => name);

interface Text {
  /** With the folders above it. */
  readonly path: string;
  readonly text: string;
}

/** Decodes UTF-8, or UTF-16 with a byte order mark; undefined for any other encoding. */
export function textIn(bytes: Uint8Array): string | undefined {
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

const isTemplate = ({ text }: Text): boolean => /^\s*"?heat_template_version"?\s*:/m.test(text);
const isEnvironment = ({ text }: Text): boolean =>
  /^"?(parameters|parameter_defaults|resource_registry)"?\s*:/m.test(text);

/** Among files dropped together, the main template is the one that no other file refers to. */
export function draftOf(all: readonly Text[], before: Draft): Draft {
  const templates = all.filter(isTemplate);
  const nameOf = ({ path }: Text): string => path.split('/').at(-1) ?? path;
  const main =
    templates.find((one) =>
      templates.every((other) => other === one || !other.text.includes(nameOf(one))),
    ) ?? templates[0];
  const folder = main?.path.slice(0, -nameOf(main).length) ?? '';
  const others = all
    .filter((one) => one !== main)
    .map((one) => ({
      ...one,
      path: one.path.startsWith(folder) ? one.path.slice(folder.length) : one.path,
    }));
  const environments = others.filter((one) => !isTemplate(one) && isEnvironment(one));
  return {
    template: main?.text ?? before.template,
    files: { ...before.files, ...Object.fromEntries(others.map(({ path, text }) => [path, text])) },
    environments: [...new Set([...before.environments, ...environments.map(({ path }) => path)])],
    values: before.values,
  };
}
