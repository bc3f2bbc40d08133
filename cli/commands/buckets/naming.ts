/** How a command names its bucket. */
import type { Command } from 'commander';
import { shellWord } from '#common/system/environment';
import type { BucketPath } from '#proxy';
import { call } from '#server/operator/client';
import { folderOf, type OutputOptions } from '../options.ts';

export interface BucketInput extends OutputOptions {
  readonly bucket: string;
  readonly project?: string;
}

/** `optional` is for a command that can act on all buckets. */
export const byName = (command: Command, optional?: 'optional'): Command =>
  command
    .argument(optional ? '[bucket]' : '<bucket>', 'an S3 bucket or Swift container')
    .option('--project <project>', 'its project, by name or id, if the name is ambiguous');

/** Another command for the same bucket. */
export function commandOn({ bucket, project }: BucketInput, verb: string): string {
  const words = [verb, bucket, ...(project === undefined ? [] : ['--project', project])];
  return `pileus bucket ${words.map(shellWord).join(' ')}`;
}

/** An action that gets its options and arguments by name. */
export const withInput = <Input extends OutputOptions>(action: (input: Input) => Promise<void>) =>
  function (this: Command): Promise<void> {
    const named = this.registeredArguments.map((one, at) => [one.name(), this.processedArgs[at]]);
    return action({ ...this.opts<Input>(), ...Object.fromEntries(named) });
  };

/** An account is taken as it is, which also works while the control plane is down. */
export const accountOf = async (project: string, options: OutputOptions): Promise<string> =>
  project.startsWith('AUTH_')
    ? project
    : await call(folderOf(options), 'user-account', { project });

export async function pathOf(input: BucketInput): Promise<BucketPath> {
  const { bucket: container, project } = input;
  if (project === undefined) return await call(folderOf(input), 'bucket-find', { container });
  return { account: await accountOf(project, input), container };
}
