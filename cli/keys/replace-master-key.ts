/** `pileus master-key replace`. The new key is in the operator's file before the cloud uses it. */

import * as fs from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { type Command, Option } from 'commander';
import { Failure, messageOf } from '#common/failure';
import { badInput } from '#common/input/bad-input';
import type { MasterKeyState } from '#core/control/calls/call-results';
import { noteKeyExported } from '#membership/folder/data-disk-markers';
import { type DataFolder, syncFolder } from '#membership/folder/data-folder';
import { idOf, type KeyLine, keysOf, readExportedKey } from '#membership/keys/key-files';
import type { VaultKey } from '#membership/keys/vault';
import { call } from '#server/operator/client';
import { findLastBackup } from '../backup/last-backup.ts';
import {
  argumentOf,
  cloudCommand,
  folderOf,
  type OutputOptions,
  print,
} from '../commands/options.ts';
import { step } from '../progress.ts';
import { waitFor } from '../wait.ts';

interface ReplaceOptions extends OutputOptions {
  /** False for `--no-vault`. */
  readonly vault?: string | false;
  readonly vaultKey?: string;
  readonly vaultTokenFile?: string;
}

const defaultVaultKey = 'transit/pileus';

export function replaceCommand(): Command {
  const about =
    'seal all stored keys under a new master key; the cloud continues if the command is interrupted';
  return cloudCommand('replace', about)
    .argument('<file>', 'a new file, to which the new key is exported first')
    .option(
      '--vault <url>',
      'let this Vault or OpenBao wrap the new key (default: as the present key)',
      argumentOf(parseAddress),
    )
    .addOption(
      new Option(
        '--vault-key <mount/name>',
        `its Transit key (default: ${defaultVaultKey})`,
      ).argParser(argumentOf(parseKeyName)),
    )
    .option('--vault-token-file <path>', 'the file with its token, on every member')
    .option('--no-vault', 'keep the new key in the data folder')
    .action(async (file: string, options: ReplaceOptions) => {
      const [folder, path] = [folderOf(options), resolve(file)];
      const key = await begin(folder, path, vaultOf(options));
      const generation = keysOf(key).length;
      noteKeyExported(folder);
      const state = await waitFor(500, async (line) => {
        const found = await call(folder, 'master-key-show');
        line.show(step(`Replacing the master key: ${found.pending ?? 'distributing it'},`));
        return found.generation >= generation && found.pending === undefined ? found : undefined;
      });
      if (state.id !== idOf(key)) {
        const message = `Another replacement ran at the same time, and ${path} lacks its key. Export all keys with \`pileus master-key export\``;
        throw new Failure('conflict', 'wrong-key', message);
      }
      const backups = await backupsWithFormerKey(folder);
      print(options.json === true ? { ...state, backups } : render(state, path, backups));
    });
}

/** A file that exists was left by an interrupted command. Returns the new key. */
async function begin(folder: DataFolder, path: string, vault: VaultKey | null | undefined) {
  if (path.startsWith(folder.root + sep)) {
    const message = `${path} would be lost with the data folder. Name a file on another disk`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const choice = vault === undefined ? {} : { vault };
  if ((fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0) === 0)
    exportTo(folder, path, (await call(folder, 'master-key-propose', choice)).key);
  const key = readExportedKey(path);
  const { id, pending } = await call(folder, 'master-key-show');
  if (id !== idOf(key)) await call(folder, 'master-key-replace', { exported: key, ...choice });
  else if (pending === undefined) {
    const message = `${path} holds the present master key, and no replacement is under way. To replace that key, name a new file`;
    throw new Failure('conflict', 'bad-arguments', message);
  }
  return key;
}

function exportTo({ files }: DataFolder, path: string, key: KeyLine): void {
  try {
    fs.writeFileSync(path, `${key}\n`, { mode: 0o600, flush: true });
    syncFolder(files, dirname(path));
  } catch (cause) {
    const message = `The master key was not replaced, because ${path} cannot be written: ${messageOf(cause)}. Name another file`;
    throw new Failure('invalid', 'bad-arguments', message, { cause });
  }
}

function vaultOf({ vault, vaultKey, vaultTokenFile }: ReplaceOptions): VaultKey | null | undefined {
  if (vault && vaultTokenFile !== undefined)
    return { address: vault, key: vaultKey ?? defaultVaultKey, tokenFile: resolve(vaultTokenFile) };
  if (!vault && (vaultKey ?? vaultTokenFile) === undefined)
    return vault === false ? null : undefined;
  const message = 'Vault needs an address and a token. Give both --vault and --vault-token-file';
  throw new Failure('invalid', 'bad-arguments', message);
}

function parseAddress(text: string): string {
  const url = URL.parse(text.trim());
  if (url === null || !/^https?:$/.test(url.protocol) || url.username || url.search || url.hash)
    throw badInput('expected an address such as https://vault.example.org:8200');
  return url.href.replace(/(\/v1)?\/*$/, '');
}

function parseKeyName(text: string): string {
  if (!/^\w[\w.-]*(\/\w[\w.-]*)*$/.test(text))
    throw badInput(`expected a name such as ${defaultVaultKey}`);
  return text.includes('/') ? text : `transit/${text}`;
}

async function backupsWithFormerKey(folder: DataFolder): Promise<string[]> {
  const last = findLastBackup(folder);
  const own = last && 'place' in last && `${last.place} of ${new Date(last.atMs).toISOString()}`;
  const { protection } = await call(folder, 'backup-status');
  const offsite = protection && `the off-site backups in ${protection.place} up to now`;
  return [own, offsite].filter((backup) => typeof backup === 'string');
}

export const whereKept = ({ vault }: MasterKeyState): string =>
  vault === undefined
    ? 'It is in the data folder.'
    : `The key ${vault.key} of ${vault.address} wraps it.`;

function render(state: MasterKeyState, path: string, backups: readonly string[]): string {
  return [
    `The master key is now ${state.id}, and no former key opens a stored key. ${whereKept(state)}`,
    `Move ${path} away from the machines. It includes the former keys, so earlier exports are no longer needed.`,
    `Backups from before now still use a former key${backups.length > 0 ? ', among them:' : '.'}`,
    ...backups.map((backup) => `  ${backup}`),
    'They contain that key. On a new system disk and the present data disks, they also need the new file, as `up --master-key FILE`. Make a new backup now.',
  ].join('\n');
}
