/** `pileus tls on|off`: TLS for S3, Swift, the APIs, the dashboard and new exports. */
import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { shellWord } from '#common/system/environment';
import type { ClearExport } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { renderTrust } from '../../welcome.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { renderFields, renderTable } from '../table.ts';
import { changeSettings } from './change-settings.ts';

interface OnOptions extends OutputOptions {
  readonly name?: string;
  readonly bucketDomain?: string;
  readonly websiteDomain?: string;
  readonly certificate?: string;
  readonly key?: string;
  readonly acme?: string;
  readonly acmeDirectory?: string;
}

const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';

const examples = `
Examples:
  pileus tls on                     with a certificate of the cluster's own CA
  pileus tls on --name cloud.example.org --acme admin@example.org
  pileus tls on --name cloud.example.org --certificate fullchain.pem --key privkey.pem`;

export function tlsCommand(): Command {
  const acme = new Option(
    '--acme <email>',
    "get a certificate from Let's Encrypt, and accept its terms of service",
  );
  const on = cloudCommand('on', 'turn on TLS, and restart the cloud')
    .option('--name <host>', 'the DNS name that clients use')
    .option('--bucket-domain <domain>', 'also serve and cover buckets as BUCKET.DOMAIN')
    .option('--website-domain <domain>', 'also serve and cover websites as BUCKET.DOMAIN')
    .option('--certificate <file>', 'your own certificate chain')
    .option('--key <file>', "its private key (default: in the certificate's file)")
    .addOption(acme.conflicts(['certificate', 'key']))
    .option('--acme-directory <url>', 'with --acme: the directory of another CA')
    .addHelpText('after', examples);
  on.action((options: OnOptions) => {
    if (options.key !== undefined && options.certificate === undefined)
      on.error('error: --key needs --certificate');
    if (options.acmeDirectory !== undefined && options.acme === undefined)
      on.error('error: --acme-directory needs --acme');
    return apply(options, settingsFor(options));
  });
  const off = cloudCommand('off', 'turn off TLS, and restart the cloud').action(
    (options: OutputOptions) => apply(options, { 'api.tls': 'false' }),
  );
  return groupCommand('tls', 'turn TLS on or off for all clients', [on, off]).addHelpText(
    'after',
    examples,
  );
}

/** Without a certificate option, the certificate comes from where the settings say. */
function settingsFor(options: OnOptions): Record<string, string> {
  const { name, bucketDomain, websiteDomain, certificate, key, acme } = options;
  return {
    'api.tls': 'true',
    ...(name && { 'api.publicHost': name }),
    ...(bucketDomain && { 's3.baseDomains': bucketDomain }),
    ...(websiteDomain && { 's3.websiteDomains': websiteDomain }),
    ...(certificate && {
      'api.certificateFile': resolve(certificate),
      'api.keyFile': resolve(key ?? certificate),
      'api.acmeDirectory': '',
    }),
    ...(acme && {
      'api.acmeDirectory': options.acmeDirectory ?? letsEncrypt,
      'api.acmeContact': acme,
      ...{ 'api.certificateFile': '', 'api.keyFile': '' },
    }),
  };
}

async function apply(options: OutputOptions, values: Record<string, string>): Promise<void> {
  const outcome = await changeSettings(options, values);
  const info = outcome.isInForce ? await call(folderOf(options), 'info') : undefined;
  const isOn = values['api.tls'] === 'true';
  const clear =
    isOn && info ? await call(folderOf(options), 'volume-clear-export-list') : undefined;
  if (options.json === true)
    return print({
      ...outcome,
      endpoints: info?.endpoints,
      ca: info?.ca,
      exportsWithoutTls: clear,
    });
  if (info === undefined) return isOn ? printVolumeAdvice([]) : undefined;
  const { s3: S3, dashboard: Dashboard, swift: Swift, api: APIs } = info.endpoints;
  print(`${renderFields({ S3, Dashboard: Dashboard || undefined, Swift, APIs })}\n`);
  for (const line of renderTrust(info)) print(line);
  print(`Clients need these addresses. In a shell, run: . ${shellWord(`${info.data}/openrc`)}`);
  if (clear !== undefined) printVolumeAdvice(clear);
}

/** Existing exports stay as they are, because their hosts would lose their disks. */
function printVolumeAdvice(clear: readonly ClearExport[]): void {
  print('\nNew NBD exports and mounts use TLS. iSCSI has none.');
  print('Earlier exports, mounts and nbd:// addresses keep working, without encryption.');
  const rows = clear.map(({ volume, name, protocol }) => [volume, name, protocol]);
  if (rows.length > 0) print(`\n${renderTable(['volume', 'export', 'protocol'], rows)}\n`);
  const advice = [
    'To replace one, stop its client, run `pileus volume detach VOLUME EXPORT`, and export it again.',
    'To refuse all NBD clients without TLS, run `pileus settings set gateway.nbdTls required`.',
  ];
  for (const line of advice) print(runnable(line));
}
