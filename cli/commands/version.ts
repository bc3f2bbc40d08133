/** `pileus version`: the release of this program, and of the cloud if one runs. */
import type { Command } from 'commander';
import { isFailure } from '#common/failure';
import type { CloudStatus } from '#membership/status/cloud-status';
import { commit, version, versionText } from '#membership/version';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, type OutputOptions, print } from './options.ts';

export const renderVersion = (status: Pick<CloudStatus, 'version' | 'commit'>): string =>
  status.commit ? `${status.version} (${status.commit})` : status.version;

export function versionCommand(): Command {
  const about = 'show the version and commit of this program, and of the running cloud';
  return cloudCommand('version', about).action(async (options: OutputOptions) => {
    const running = await call(folderOf(options), 'status').then(
      (status) => ({ version: status.version, commit: status.commit }),
      (error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (error.code !== 'not-running') process.stderr.write(`warning: ${error.message}\n`);
        return null;
      },
    );
    if (options.json === true) return print({ version, commit, running });
    print(`pileus ${versionText}`);
    if (running !== null) print(`running cloud: ${renderVersion(running)}`);
  });
}
