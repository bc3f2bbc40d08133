/** `pileus server`: `pileus up` with the command line and the environment of `minio server`. */
import * as fs from 'node:fs';
import { Command, Option } from 'commander';
import { upCommand, warn } from '../commands/up.ts';
import type { ServerOptions } from './translate.ts';

/** These flags change only MinIO's own output, or have no effect there either. */
const outputFlags = ['--anonymous', '--compat', '--no-compat'];
const unsupported = ['--ftp', '--sftp', '--config-dir'];

const environmentHelp = `
Environment, with folders:
  MINIO_ROOT_USER, MINIO_ROOT_PASSWORD  the S3 key and the dashboard's login (default: random)
  MINIO_DEFAULT_BUCKETS                 buckets to create, separated by commas
  PILEUS_MIGRATE_FROM                   the URL of a MinIO to take everything from
A folder that holds the data of a MinIO with one drive is taken over, and its files stay unchanged.
docs/operator/container.md lists the other variables.`;

/**
 * These are settings and not variables, so that an upgrade changes nothing in an existing folder.
 */
const firstSettings = `# As in MinIO, an upload that gets no new part for a day is aborted.
s3:
  staleUploadMs: 1d
# As in MinIO, one request can store a large object.
proxy:
  objectBytesMax: 5TiB
`;

export function minioCommand(): Command {
  const command = new Command('server')
    .description("run storage in the foreground, with MinIO's options and variables")
    .argument('[folders...]', 'a folder for each disk, such as /data or /data{1...4}')
    .option('--address <host:port>', 'address of S3 (default: :9000)')
    .option('--console-address <host:port>', 'address of the dashboard (default: the next port)')
    .option('-S, --certs-dir <dir>', 'has public.crt and private.key (default: ~/.minio/certs)')
    .option('--quiet', 'print no summary at the start')
    .option('--json', 'print the summary as one line of JSON, like the log')
    .option('--master-key <file>', 'bring everything back after the loss of the first disk')
    .addOption(
      new Option(
        '--without-master-key',
        'the same if the key is lost: all unencrypted data returns, but only the root user',
      ).conflicts('masterKey'),
    )
    .addHelpText('after', environmentHelp);
  for (const flag of [...outputFlags, ...unsupported]) {
    command.addOption(new Option(unsupported.includes(flag) ? `${flag} <value>` : flag).hideHelp());
    command.on(`option:${flag.slice(2)}`, () =>
      warn([`${flag} has no equivalent, and is ignored.`]),
    );
  }
  return command.action(async (folders: string[], options: ServerOptions) => {
    const { translateServer } = await import('./translate.ts');
    const { args, variables, devices, warnings, isFirstStart } = translateServer(
      folders,
      options,
      process.env,
    );
    warn(warnings);
    if (variables.PILEUS_MIGRATE_FROM !== undefined && isFirstStart)
      await checkReadable(variables.PILEUS_MIGRATE_FROM);
    for (const path of devices) fs.mkdirSync(path, { recursive: true });
    for (const name of Object.keys(process.env))
      if (name.startsWith('MINIO_')) delete process.env[name];
    Object.assign(process.env, variables);
    // The supervisor runs this process's own command line again.
    process.argv = [...process.argv.slice(0, 2), ...args];
    await upCommand(firstSettings).exitOverride().parseAsync(args.slice(1), { from: 'user' });
  });
}

/** Refuses a folder of several drives or of a KMS before anything is created in it. */
async function checkReadable(root: string): Promise<void> {
  const { Drive } = await import('#replicator/foreign/minio-folder/drive');
  const { folderConfiguration } = await import(
    '#replicator/foreign/minio-folder/folder-configuration'
  );
  const configuration = folderConfiguration(new Drive(root));
  await configuration.buckets();
  await configuration.iam();
}
