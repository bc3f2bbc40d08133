/** `pileus user key …`: the S3 keys of a user. */

import type { Command } from 'commander';
import { fingerprintOf, isSshKey } from '#common/crypto/ssh-keys';
import type { UserKey } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import {
  cloudCommand,
  expiryArgument,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
} from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderFields, renderTable } from '../table.ts';
import { confirmRegions } from './regions.ts';

export interface CreateOptions extends OutputOptions {
  readonly project?: string;
  readonly name?: string;
  readonly expires?: number;
}

export const ofUser = (name: string, about: string): Command =>
  cloudCommand(name, about).argument('<user>', 'name or id');

const switching = (verb: 'suspend' | 'resume', about: string): Command =>
  cloudCommand(verb, about)
    .argument('<access-key>', 'of any user or service account')
    .action((key: string, options: OutputOptions) => switchKey(verb, key, options));

export async function switchKey(verb: 'suspend' | 'resume', key: string, options: OutputOptions) {
  const state = await call(folderOf(options), `user-key-${verb}`, { key });
  const { user, project, is_suspended } = state;
  const text = `The key ${shownKey(key)} of ${user} in project ${project} is ${is_suspended ? 'suspended' : 'active'}.`;
  print(options.json === true ? state : printableLine(text));
  if (is_suspended) await confirmRegions(folderOf(options));
}

const shownKey = (key: string): string => (isSshKey(key) ? fingerprintOf(key) : key);

export function keyCommand(): Command {
  const create = ofUser('create', "create an S3 key with the user's rights, and print its secret")
    .option('--project <project>', "the project that it opens (default: the user's own)")
    .option('--name <name>', 'a name to recognize it by')
    .option('--expires <time>', 'a date, or a duration such as 90d', expiryArgument)
    .action(async (name: string, options: CreateOptions) => {
      const { project, name: keyName, expires: expiresAtMs } = options;
      const request = { name, project, keyName, expiresAtMs };
      const key = await call(folderOf(options), 'user-key-create', request);
      const text = renderFields({
        'access key': key.access_key,
        'secret key': key.secret_key,
        project: key.project,
        expires: key.expires_at ?? undefined,
      });
      print(options.json === true ? key : text);
    });
  const list = ofUser('list', "list a user's S3 keys, without their secrets").action(
    async (name: string, options: OutputOptions) => {
      const all = await call(folderOf(options), 'user-key-list', { name });
      const keys = all.filter((key) => !isSshKey(key.access_key));
      print(options.json === true ? keys : renderKeys(keys));
    },
  );
  const remove = ofUser('delete', 'delete an S3 key')
    .argument('<access-key>')
    .action(async (name: string, key: string, options: OutputOptions) => {
      await call(folderOf(options), 'user-key-delete', { name, key });
      print(options.json === true ? { access_key: key } : `Deleted the key ${key}.`);
      await confirmRegions(folderOf(options));
    });
  const suspend = switching('suspend', 'stop a key, with its presigned links and sessions');
  const resume = switching('resume', 'let a suspended key work again, with its links and sessions');
  const commands = [create, list, suspend, resume, remove];
  return groupCommand('key', 'create, list, suspend and delete S3 keys', commands);
}

export const renderKeys = (keys: readonly UserKey[], heading = 'access key'): string =>
  renderTable(
    ['name', heading, 'project', 'created', 'expires', 'last used', 'status'],
    keys.map((key) => [
      ...[key.name ?? '-', shownKey(key.access_key), key.project],
      ...[key.created_at, key.expires_at, key.last_used_at].map((time) =>
        time === null ? '-' : `${time.slice(0, 16)}Z`,
      ),
      key.is_suspended ? 'suspended' : 'active',
    ]),
  );
