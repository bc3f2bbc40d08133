/** Builds a stack request from the template, environments and parameters of a command. */

import { readSmallFile } from '#common/documents/operator-file';
import { Failure } from '#common/failure';
import { call } from '#server/operator/client';
import { type DataOptions, folderOf } from './commands/options.ts';

export interface StackFileOptions extends DataOptions {
  readonly template?: string;
  readonly environment: readonly string[];
  readonly parameter: readonly string[];
}

export async function readStackRequest(stack: string, options: StackFileOptions) {
  const { template, environment: environments } = options;
  const parameters = Object.fromEntries(options.parameter.map(parameterFrom));
  if (template === undefined && environments.length === 0) return { parameters };
  // Loaded only here: it would slow the start of every command.
  const { collectLocalFiles } = await import('#cloud/orchestration');
  const stored = new Set(await call(folderOf(options), 'stack-files', { stack }));
  const collected = collectLocalFiles({ template, environments }, { read: readSmallFile, stored });
  return { ...collected, parameters };
}

function parameterFrom(text: string): [name: string, value: string] {
  const at = text.indexOf('=');
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw new Failure('invalid', 'bad-parameter', `--parameter ${text}: write it as NAME=VALUE`);
}
