/** `pileus sftp on|off|show`: buckets over SFTP. */
import type { Command } from 'commander';
import { accessKeyOfSshKey, digestOfSshKey, fingerprintOf } from '#common/crypto/ssh-keys';
import { Failure } from '#common/failure';
import { hostKeyFile } from '#membership/folder/sftp-host-key';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  integerArgument,
  type OutputOptions,
  print,
} from '../options.ts';
import { renderFields } from '../table.ts';
import { changeSettings } from './change-settings.ts';

export function sftpCommand(): Command {
  const on = cloudCommand('on', 'serve buckets over SFTP, and restart the cloud')
    .option(
      '--port <port>',
      'its port (default: the port base plus 18)',
      integerArgument(1, 65_535),
    )
    .action(async (options: OutputOptions & { readonly port?: number }) => {
      const values = {
        'api.sftp': 'true',
        ...(options.port && { 'api.sftpPort': `${options.port}` }),
      };
      const outcome = await changeSettings(options, values);
      if (outcome.isInForce) await show(options);
      else if (options.json === true) print(outcome);
    });
  const off = cloudCommand('off', 'stop serving SFTP, and restart the cloud').action(
    async (options: OutputOptions) => {
      const outcome = await changeSettings(options, { 'api.sftp': 'false' });
      if (options.json === true) print(outcome);
    },
  );
  const commands = [
    on,
    off,
    cloudCommand('show', 'print the address and the host key').action(show),
  ];
  return groupCommand('sftp', 'serve buckets over SFTP', commands);
}

async function show(options: OutputOptions): Promise<void> {
  const folder = folderOf(options);
  const { sftp: endpoint } = (await call(folder, 'info')).endpoints;
  if (endpoint === undefined)
    throw new Failure('conflict', 'sftp-off', 'SFTP is off. Turn it on with `pileus sftp on`');
  const path = folder.path('secrets', hostKeyFile);
  const key = (await import('ssh2')).default.utils.parseKey(
    folder.files.readFileSync(path, 'utf8'),
  );
  if (key instanceof Error)
    throw new Failure(
      'corrupt',
      'bad-ssh-key',
      `${path} is not a private key. Restore it from a backup`,
    );
  const { hostname, port } = new URL(endpoint);
  const host = hostname.replace(/^\[|\]$/g, '');
  const fingerprint = fingerprintOf(accessKeyOfSshKey(digestOfSshKey(key.getPublicSSH()), ''));
  const line = `${port === '22' ? host : `[${host}]:${port}`} ${key.type} ${key.getPublicSSH().toString('base64')}`;
  if (options.json === true) return print({ endpoint, fingerprint, known_hosts: line });
  print(renderFields({ SFTP: endpoint, 'host key': fingerprint, known_hosts: line }));
  print(
    `\nLog in with an access key, whose secret is the password: sftp -P ${port} ACCESS_KEY@${hostname}`,
  );
  print(runnable('To log in with an SSH key, add it with `pileus user ssh-key add USER FILE`.'));
}
