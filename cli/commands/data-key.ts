/** `pileus data-key …`: the named keys that wrap the keys of encrypted objects. */

import type { Command } from 'commander';
import { Failure } from '#common/failure';
import type { KeyVersion } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { step } from '../progress.ts';
import { waitFor } from '../wait.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from './options.ts';
import { renderTable } from './table.ts';

function show(options: OutputOptions, key: string, versions: readonly KeyVersion[]): void {
  const rows = versions.map((one) => [one.name, String(one.version), one.created, one.state ?? '']);
  if (options.json === true) print(versions);
  else if (rows.length > 0) print(renderTable(['name', 'version', 'created', 'state'], rows));
  else print(`There is no data key ${key} yet`);
}

const keyCommand = (name: string, about: string): Command =>
  cloudCommand(name, about).argument('[key]', 'key name; SSE-S3 uses `default`', 'default');

function command(name: 'show' | 'create' | 'rotate', about: string): Command {
  return keyCommand(name, about).action(async (key: string, options: OutputOptions) =>
    show(options, key, await call(folderOf(options), `key-${name}`, { key })),
  );
}

function retireCommand(): Command {
  const about =
    'rewrap the keys of all objects with the newest version, and retire the others; the cloud continues if the command is interrupted';
  return keyCommand('retire', about).action(async (key: string, options: OutputOptions) => {
    const folder = folderOf(options);
    await call(folder, 'key-retire', { key });
    const versions = await waitFor(500, async (line) => {
      const found = await call(folder, 'key-show', { key });
      const failure = found.find((one) => one.failure !== undefined)?.failure;
      if (failure !== undefined) {
        const message = `The retirement of the data key ${key} keeps failing, and the cloud keeps retrying it: ${failure.message}`;
        throw new Failure(failure.kind, 'retirement-failing', message);
      }
      line.show(step('Rewrapping the keys of objects,'));
      return found.some(({ state }) => state === 'retiring') ? undefined : found;
    });
    show(options, key, versions);
  });
}

export function dataKeyCommand(): Command {
  return groupCommand('data-key', 'manage the keys of encrypted objects', [
    command('show', 'show the versions of a key'),
    command('create', 'create a key that S3 clients can name as their KMS key, unless it exists'),
    command('rotate', 'create a key version for new objects; existing objects stay readable'),
    retireCommand(),
  ]);
}
