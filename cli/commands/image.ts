/** `pileus image …`: images of a running cloud, for operators; users have `openstack image`. */

import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { renderBytes } from '#common/amounts';
import type { ImageSummary } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { progressLine } from '../progress.ts';
import { distributionNames, distributions, mirrorOption } from '../servers/distributions.ts';
import {
  cloudCommand,
  dataOption,
  folderOf,
  groupCommand,
  jsonOption,
  type OutputOptions,
  print,
} from './options.ts';
import { renderTable } from './table.ts';

interface CreateOptions extends OutputOptions {
  readonly name?: string;
  readonly mirror?: string;
  readonly format?: string;
  readonly public?: boolean;
}

export function imageCommand(): Command {
  return groupCommand('image', 'manage images', [listCommand(), createCommand()]);
}

function listCommand(): Command {
  return cloudCommand('list', 'list all images').action(async (options: OutputOptions) => {
    const images = await call(folderOf(options), 'image-list');
    if (options.json === true) print(images);
    else
      print(renderTable(['name', 'status', 'format', 'size', 'id', 'reason'], images.map(cellsOf)));
  });
}

function createCommand(): Command {
  return new Command('create')
    .description(
      'create an image from a distribution, or a file or URL that may be compressed with gzip, xz or zstd',
    )
    .argument('<source>', `a file, http(s)://…, or one of ${distributionNames}`)
    .option('--name <name>', 'name of the image; required for a file or URL')
    .option(
      '--format <format>',
      'store the data as it is, in this format: raw, qcow2, … (default: detect)',
    )
    .option('--public', 'make the image visible to all projects')
    .addOption(mirrorOption())
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(
      async (
        source: string,
        { data, json, mirror, ...options }: CreateOptions,
        command: Command,
      ) => {
        const folder = folderOf({ data });
        const distribution = fs.existsSync(source) ? undefined : distributions.get(source);
        if (distribution !== undefined) {
          if (options.format !== undefined) command.error('error: --format needs a file or URL');
          const { importDistribution } = await import('../servers/actions.ts');
          const visibility = options.public === true ? 'public' : 'shared';
          const { name = source } = options;
          const image = await importDistribution(folder, distribution, {
            name,
            mirror,
            visibility,
          });
          return print(json === true ? image : lineText(image));
        }
        if (options.name === undefined)
          command.error(
            `error: a file or URL needs --name. The distributions are ${distributionNames}`,
          );
        const line = progressLine();
        const isFile = fs.existsSync(source) || !/^https?:\/\//.test(source);
        const from = isFile ? { file: resolve(source) } : { url: source };
        try {
          const onProgress = line.show;
          const image = await call(folder, 'image-create', { ...options, ...from }, { onProgress });
          print(json === true ? image : lineText(image));
        } finally {
          line.end();
        }
      },
    );
}

function cellsOf({ id, name, status, size, format, reason }: ImageSummary): string[] {
  const bytes = size === undefined ? '-' : renderBytes(size);
  return [name || '-', status, format ?? '-', bytes, id, reason ?? ''];
}

/** The ID comes first, because scripts read it from there. */
function lineText({ id, name, status, size, format = '', reason }: ImageSummary): string {
  const bytes = size === undefined ? '' : renderBytes(size);
  const why = reason === undefined ? '' : `  ${reason}`;
  return `${id.padEnd(36)}  ${status.padEnd(11)} ${format.padEnd(6)} ${bytes.padEnd(9)} ${name}${why}`;
}
