/** Runs the host's own tools: short, bounded, in a namespace when told so; what they print on failure is the failure. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { Failure, ifThere } from '#common';
import { systemPath } from '#common/system/distribution';

const timeoutMs = 20_000;
const outputBytesMax = 4 * 1024 * 1024;

export interface RunOptions {
  readonly namespace?: string | undefined;
  readonly env?: Readonly<Record<string, string>>;
}

export function run(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { namespace } = options;
  const [file, all] =
    namespace === undefined
      ? [program, args]
      : ['ip', ['netns', 'exec', namespace, program, ...args]];
  return new Promise((resolve, reject) => {
    const environment = { PATH: systemPath, LC_ALL: 'C', ...options.env };
    execFile(
      file,
      [...all],
      { env: environment, timeout: timeoutMs, maxBuffer: outputBytesMax },
      (error, stdout, stderr) => {
        if (error === null) return resolve(stdout);
        const said = stderr.trim().split('\n').slice(-3).join(' ');
        reject(
          new Failure(
            'unreachable',
            'network-tool-failed',
            `${program} failed: ${said === '' ? error.message : said}`,
            {
              facts: { program, arguments: args.join(' ').slice(0, 300) },
              cause: error,
            },
          ),
        );
      },
    );
  });
}

/** Whether a command succeeds: for looking whether something is there. */
export async function succeeds(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<boolean> {
  return await run(program, args, options).then(
    () => true,
    () => false,
  );
}

export const hasDevice = (device: string, namespace?: string): Promise<boolean> =>
  succeeds('ip', ['link', 'show', 'dev', device], { namespace });

/** What the kernel says of a file that is a namespace: `nsfs`. */
const namespaceType = 0x6e_73_66_73;

/** Returns whether it was made now. */
export async function ensureNamespace(name: string): Promise<boolean> {
  const path = `/run/netns/${name}`;
  const type = ifThere(() => fs.statfsSync(path).type);
  if (type === namespaceType) return false;
  // Of a container that is started again the names are left, and no namespaces.
  if (type !== undefined) fs.rmSync(path);
  await run('ip', ['netns', 'add', name]);
  return true;
}
