/** `pileus user ssh-key …`: the SSH keys with which a user logs in to SFTP. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { fingerprintOf, isSshKey, loginOf, parseSshKey } from '#common/crypto/ssh-keys';
import { Failure, isFailure, messageOf } from '#common/failure';
import type { UserKey } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { expiryArgument, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { type CreateOptions, ofUser, renderKeys, switchKey } from './key.ts';
import { confirmRegions } from './regions.ts';

async function add(name: string, path: string, options: CreateOptions): Promise<void> {
  const read = () => readFileSync(path === '-' ? 0 : path, 'utf8');
  const text = await Promise.try(read).catch((error: unknown) => {
    throw new Failure('invalid', 'bad-arguments', `Cannot read ${path}: ${messageOf(error)}`);
  });
  const { digest: sshKey, comment } = await parseSshKey(text);
  const { project, name: keyName = comment || undefined, expires: expiresAtMs } = options;
  const request = { name, project, keyName, expiresAtMs, sshKey };
  const { secret_key: _, ...added } = await call(
    folderOf(options),
    'user-key-create',
    request,
  ).catch((error: unknown) => {
    if (!isFailure(error) || !['duplicate', 'iam-entity-already-exists'].includes(error.code))
      throw error;
    const message = `${name} has the key in ${path} already. Create another with \`ssh-keygen -t ed25519\``;
    throw new Failure('conflict', 'key-exists', message);
  });
  print(options.json === true ? withFingerprint(added) : render([added]));
}

const withFingerprint = (key: UserKey) => ({
  fingerprint: fingerprintOf(key.access_key),
  login: loginOf(key.access_key),
  ...key,
});

const render = (keys: readonly UserKey[]) =>
  renderKeys(keys, 'fingerprint') + (keys[0] ? `\nLogin name: ${loginOf(keys[0].access_key)}` : '');

const listKeys = async (name: string, options: OutputOptions) =>
  (await call(folderOf(options), 'user-key-list', { name })).filter((key) =>
    isSshKey(key.access_key),
  );

type Change = (key: string, options: OutputOptions, name: string) => Promise<void>;

const changing = (verb: string, about: string, change: Change): Command =>
  ofUser(verb, about)
    .argument('<fingerprint>', 'SHA256:…')
    .action(async (name: string, fingerprint: string, options: OutputOptions) => {
      const all = (await listKeys(name, options)).map((key) => key.access_key);
      const key = all.find((one) => fingerprintOf(one) === fingerprint);
      const message = `${name} has no SSH key ${fingerprint}. See \`pileus user ssh-key list ${name}\``;
      if (key === undefined) throw new Failure('missing', 'bad-arguments', message);
      await change(key, options, name);
    });

export function sshKeyCommand(): Command {
  const adding = ofUser('add', 'let a public key log in as the user, and print the login name')
    .argument('<file>', 'such as id_ed25519.pub; - for standard input')
    .option('--project <project>', "the project that it opens (default: the user's own)")
    .option('--name <name>', "a name to recognize it by (default: the key's comment)")
    .option('--expires <time>', 'a date, or a duration such as 90d', expiryArgument)
    .action(add);
  const list = ofUser('list', "list a user's SSH keys").action(
    async (name: string, options: OutputOptions) => {
      const keys = await listKeys(name, options);
      print(options.json === true ? keys.map(withFingerprint) : render(keys));
    },
  );
  const remove = changing(
    'delete',
    'delete an SSH key, and end its sessions',
    async (key, options, name) => {
      const fingerprint = fingerprintOf(key);
      await call(folderOf(options), 'user-key-delete', { name, key });
      print(options.json === true ? { fingerprint } : `Deleted the key ${fingerprint}.`);
      await confirmRegions(folderOf(options));
    },
  );
  const suspend = changing('suspend', 'stop an SSH key, and end its sessions', (key, options) =>
    switchKey('suspend', key, options),
  );
  const resume = changing('resume', 'let a suspended SSH key work again', (key, options) =>
    switchKey('resume', key, options),
  );
  const commands = [adding, list, suspend, resume, remove];
  return groupCommand('ssh-key', 'add, list, suspend and delete SSH keys for SFTP', commands);
}
