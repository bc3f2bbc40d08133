/** Reads the template, environments and parameters of a `pileus stack` command into the body of a stack request. */
import { resolve } from 'node:path';
import { readTypedFile } from '#server/typed-file';

export interface StackFileOptions {
  readonly template?: string;
  readonly environment: readonly string[];
  readonly parameter: readonly string[];
}

export function wantedBy({ template, environment, parameter }: StackFileOptions) {
  const files = environment.map(
    (file) => [`file://${resolve(file)}`, readTypedFile(file)] as const,
  );
  const parameters = parameter.map((one) => {
    const at = one.indexOf('=');
    return at < 0 ? [one, ''] : [one.slice(0, at), one.slice(at + 1)];
  });
  return {
    ...(template === undefined ? {} : { template: readTypedFile(template) }),
    ...(files.length === 0
      ? {}
      : { files: Object.fromEntries(files), environment_files: files.map(([name]) => name) }),
    parameters: Object.fromEntries(parameters) as Record<string, string>,
  };
}
