/** `pileus user ssh-key …`: the SSH keys with which a user logs in to SFTP. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import {
  accessKeyOfFingerprint,
  fingerprintOf,
  isSshKey,
  parseSshKey,
} from '#common/crypto/ssh-keys';
import { Failure, isFailure, messageOf } from '#common/failure';
import type { UserKey } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { expiryArgument, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { confirmRegions } from './ending.ts';
import { type CreateOptions, ofUser, renderKeys, switching } from './key.ts';

async function add(name: string, path: string, options: CreateOptions): Promise<void> {
  const read = () => readFileSync(path === '-' ? 0 : path, 'utf8');
  const text = await Promise.try(read).catch((error: unknown) => {
    throw new Failure('invalid', 'bad-arguments', `Cannot read ${path}: ${messageOf(error)}`);
  });
  const { accessKey: sshKey, comment } = await parseSshKey(text);
  const { project, name: keyName = comment || undefined, expires: expiresAtMs } = options;
  const request = { name, project, keyName, expiresAtMs, sshKey };
  const { secret_key: _, ...added } = await call(
    folderOf(options),
    'user-key-create',
    request,
  ).catch((error: unknown) => {
    if (!isFailure(error) || !['duplicate', 'iam-entity-already-exists'].includes(error.code))
      throw error;
    const message = `A user has the key in ${path} already. Create another with \`ssh-keygen -t ed25519\``;
    throw new Failure('conflict', 'key-exists', message);
  });
  print(options.json === true ? withFingerprint(added) : renderKeys([added], 'fingerprint'));
}

const withFingerprint = (key: UserKey) => ({ fingerprint: fingerprintOf(key.access_key), ...key });

export function sshKeyCommand(): Command {
  const adding = ofUser('add', "let a public key log in under the user's name, with its rights")
    .argument('<file>', 'such as id_ed25519.pub; - for standard input')
    .option('--project <project>', "the project that it opens (default: the user's own)")
    .option('--name <name>', "a name to recognize it by (default: the key's comment)")
    .option('--expires <time>', 'a date, or a duration such as 90d', expiryArgument)
    .action(add);
  const list = ofUser('list', "list a user's SSH keys").action(
    async (name: string, options: OutputOptions) => {
      const all = await call(folderOf(options), 'user-key-list', { name });
      const keys = all.filter((key) => isSshKey(key.access_key));
      print(options.json === true ? keys.map(withFingerprint) : renderKeys(keys, 'fingerprint'));
    },
  );
  const remove = ofUser('delete', 'delete an SSH key, and end its sessions')
    .argument('<fingerprint>', 'SHA256:…')
    .action(async (name: string, fingerprint: string, options: OutputOptions) => {
      const key = accessKeyOfFingerprint(fingerprint);
      await call(folderOf(options), 'user-key-delete', { name, key });
      print(options.json === true ? { fingerprint } : `Deleted the key ${fingerprint}.`);
      await confirmRegions(folderOf(options));
    });
  const suspend = switching('suspend', 'stop an SSH key, and end its sessions', '<fingerprint>');
  const resume = switching('resume', 'let a suspended SSH key work again', '<fingerprint>');
  const commands = [adding, list, suspend, resume, remove];
  return groupCommand('ssh-key', 'add, list, suspend and delete SSH keys for SFTP', commands);
}
