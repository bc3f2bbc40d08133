/** `pileus apply` and `pileus export`: projects, users, buckets and volumes in one file. */
import { Command } from 'commander';
import type { ApplyOptions } from '../tenants/apply-file.ts';
import { localConnection, remoteConnection } from '../tenants/connection.ts';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  folderOf,
  print,
  printDocument,
} from './options.ts';
import { printableLine } from './printable.ts';

const whichCloud = `
With an administrator's openrc loaded and without --data, it acts on that cloud, on any machine.`;

const example = `
Example of a file:
  projects:
    shop:
      quotas: {objectBytes: 100GiB}
      iamUsers:
        app: {keys: {shop-app: {secretEnv: SHOP_SECRET}}}
      buckets:
        shop-images: {versioning: on, grants: {app: write}}
      volumes:
        db: {size: 10GiB, snapshots: {daily: 7}}

docs/operator/tenants.md lists the fields.${whichCloud}`;

const connect = async (options: DataOptions, command: Command) =>
  command.getOptionValueSource('data') !== 'cli' && process.env.OS_AUTH_URL
    ? await remoteConnection(process.env)
    : localConnection(folderOf(options));

export const applyCommand = (): Command =>
  cloudCommand('apply', 'make projects, users, keys, buckets and volumes match a file')
    .argument('<file>', 'YAML as `pileus export` writes it, or - for standard input')
    .option('--dry-run', 'only show the changes; exit with 1 if there are any')
    .option('--omitted', 'list what the cloud has and the file does not')
    .option(
      '--prune',
      'remove the keys, grants and roles that the file omits from its projects and users',
    )
    .option('-y, --yes', 'confirm changes that cannot be undone, or make objects expire or public')
    .addHelpText('after', example)
    .action(async (path: string, options: DataOptions & ApplyOptions, command: Command) => {
      const { readTenantsFile, readTenantsInput } = await import('../tenants/file/tenants-file.ts');
      const { applyFile } = await import('../tenants/apply-file.ts');
      const file =
        path === '-' ? await readTenantsInput(process.env) : readTenantsFile(path, process.env);
      const differences = await applyFile(file, await connect(options, command), options);
      if (options.dryRun === true && differences > 0) process.exitCode = 1;
    });

export const exportCommand = (): Command =>
  new Command('export')
    .description('print the file for `pileus apply` that describes this cloud, without secrets')
    .addOption(dataOption())
    .option('--schema', "print the file's JSON Schema instead, for editors")
    .addHelpText('after', whichCloud)
    .action(async (options: DataOptions & { readonly schema?: boolean }, command: Command) => {
      if (options.schema === true)
        return print((await import('../tenants/file/tenants-file.ts')).tenantsSchema);
      const { exportCloud } = await import('../tenants/export-cloud.ts');
      const { text, undescribed } = await exportCloud((await connect(options, command)).call);
      printDocument(text, '');
      for (const one of undescribed)
        process.stderr.write(`warning: not exported: ${printableLine(one)}\n`);
    });
