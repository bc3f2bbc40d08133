/** What this process inherits from the launcher and from the operator's shell. */

import { readOperatorFile } from '../documents/operator-file.ts';
import { Failure, isFailure } from '../failure.ts';
import { withoutBlankLines } from '../input/secrets.ts';
import { systemPath } from './distribution.ts';

/** A path or a name in a printed command, quoted if a shell would not take it as it is. */
export const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/**
 * For commands in hints: `pileus` where a shell finds it, and otherwise the launcher's path. A
 * running cloud writes `pileus` instead, because its reader may be in another folder.
 */
export const commandName = shellWord(process.env.PILEUS_COMMAND ?? './pileus');

export const launcherPath = process.env.PILEUS_LAUNCHER ?? 'pileus';

/** The program as a shell word that works in any folder of this machine. */
export const absoluteCommandName = commandName === 'pileus' ? commandName : shellWord(launcherPath);

/** Set by the tests, and inherited by their threads and clouds. See `memory/poison.ts`. */
export const poisonsBuffers = process.env.PILEUS_TEST_POISON === '1';

/** In our container image, where a container's engine starts and stops the cloud. */
export const isInImage = (): boolean => process.env.PILEUS_IMAGE === 'yes';

/** False under our Debian package, whose dependencies are the administrator's choice. */
export const allowsInstalls = (): boolean => process.env.PILEUS_INSTALLS !== 'no';

/** `https_proxy` and the like, in lower or upper case. Empty if it is unset. */
export const proxyVariable = (name: string): string =>
  (process.env[name] || process.env[name.toUpperCase()] || '').trim();

/** Applies the setting `cloud.installPackages`, also to processes and threads that start later. */
export function applyInstallSetting(settings: { readonly installPackages: boolean }): void {
  if (!settings.installPackages) process.env.PILEUS_INSTALLS = 'no';
}

/**
 * A variable, or the content of the file that `NAME_FILE` names, without blank lines around it. An
 * empty variable counts as unset, because compose files pass undefined ones as empty. An empty file
 * is refused, since a secret that failed to be written must not give way to a default.
 */
export function readVariable(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const [text, path] = [env[name], env[`${name}_FILE`]];
  const refusal = (why: string) => new Failure('invalid', 'bad-environment', why);
  if (text && path) throw refusal(`Both ${name} and ${name}_FILE are set. Unset one of them`);
  try {
    const value = withoutBlankLines(path ? readOperatorFile(path) : (text ?? ''));
    if (path && value === '') throw refusal(`${path} is empty. Write the value into it`);
    return value || undefined;
  } catch (error) {
    throw isFailure(error) ? refusal(`${name}_FILE: ${error.sentence}`) : error;
  }
}

/** For package managers and git, which need the operator's proxies and credentials. */
export const operatorEnvironment = (): NodeJS.ProcessEnv => process.env;

/** The operator's `PATH`, then the system's. */
export const operatorPath = (): string => [process.env.PATH ?? [], systemPath].flat().join(':');

/** The launcher's folder for build results, if the program's own belongs to npm or to Debian. */
export const buildCacheFolder = (): string | undefined => process.env.PILEUS_CACHE;
