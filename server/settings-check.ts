/**
 * The checks of a start that need more than one setting's text: other settings, files and ports.
 * They run while the cloud still serves, in each member's process, with its variables and rights.
 */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { parse } from 'yaml';
import { checkGatewaySettings } from '#block-gateway/settings';
import { ensureFree, Failure, type ProcessContext, variableOf } from '#common';
import { publicNamesOf } from '#core/api/settings';
import { checkCpuSettings } from '#core/schemas/compute/settings';
import type { SettingsProposal, SettingsVerdict } from '#membership/call-types';
import { findCluster } from '#membership/folder/cluster-file';
import type { DataFolder } from '#membership/folder/data-folder';
import { movedAddressOf } from '#membership/ports';
import { loadOwnCertificate } from '#membership/tls/own-certificate';
import { checkNamePattern } from '#proxy/swift/settings';
import { examineFolder, type Settings, writtenAt } from './settings.ts';
import { withoutEffect } from './settings-effects.ts';
import { findUndoneCause } from './settings-fallback.ts';

/** `settings` are the settings that the cloud runs with, and absent while the cloud is down. */
export type CheckContext = Pick<ProcessContext<Settings>, 'clock' | 'net'> & {
  readonly settings?: Settings;
};

const refused = (message: string) => new Failure('invalid', 'bad-settings', message);

/** Before the first start, the folder's other files are of no concern. */
const findStarted = (folder: DataFolder) =>
  folder.files.existsSync(folder.path('pileus.json')) ? findCluster(folder) : undefined;

/**
 * Throws if the cloud would not start. Apart from the certificate, only changed settings are
 * checked, so that a mistake with which the cloud runs blocks no other change.
 */
export async function checkSettings(
  folder: DataFolder,
  context: CheckContext,
  { text, values = {}, certificate }: SettingsProposal,
): Promise<SettingsVerdict> {
  const draft: unknown = text === undefined ? undefined : (parse(text) ?? {});
  const { settings, written } = examineFolder(folder, process.env, draft);
  const keys = Object.keys(values);
  const changes = (pattern: RegExp) => keys.some((key) => pattern.test(key));
  if (changes(/^gateway\.segmentBytes$/)) checkGatewaySettings(settings.gateway);
  if (changes(/^compute\.cpuMode/)) checkCpuSettings(settings.compute);
  if (changes(/^swift\.pipeline$/)) checkNamePattern(settings.swift);
  if (changes(/^image\.injectProperties$/))
    (await import('#cloud/image')).checkInjection(settings.image);
  if (changes(/^s3\.\w+Domains$|^api\.public/)) checkWebsiteDomains(settings);
  if (changes(/^api\.(tls|acme|public|certificateFile)/)) await checkAcme(folder, settings);
  if (changes(/^api\.((s3|dashboard|sftp)Port|sftp)$/)) await checkPorts(folder, settings, context);
  for (const key of keys) checkPath(folder, key, String(writtenAt(written, key)));
  const isNew = changes(/^api\.(tls|certificateFile|keyFile)$/);
  const warnings = [
    ...checkCertificate(folder, settings, { shared: certificate, isNew, clock: context.clock }),
    ...withoutEffect({ settings, written }, keys, findStarted(folder)?.only),
    ...overridden(written, values).map((sentence) => `On ${hostname()}, ${sentence}.`),
  ];
  const undone = findUndoneCause(folder);
  return { warnings, ...(undone && { undone }) };
}

/** A sentence for each of `values` that has no effect on this machine. */
export const overridden = (
  written: Parameters<typeof writtenAt>[0],
  values: NonNullable<SettingsProposal['values']>,
): string[] =>
  Object.entries(values)
    .filter(([key, value]) => value !== null && writtenAt(written, key) !== value)
    .map(([key]) => {
      const [section = '', name = ''] = key.split('.');
      return `${key} is also set by ${variableOf(section, name)} or in settings.local.yaml, which take precedence. Change it there`;
    });

function checkPath(folder: DataFolder, key: string, path: string): void {
  const isPath = /(File|Folder|Program)$/.test(key) && !/^api\.(certificate|key)File$/.test(key);
  // Some paths are relative to the data folder, and others to the working directory.
  if (isPath && ![path, resolve(folder.root, path)].some((one) => folder.files.existsSync(one)))
    throw refused(`${key}: ${path} does not exist. Create it first`);
}

async function checkPorts(folder: DataFolder, { api }: Settings, context: CheckContext) {
  const cluster = findStarted(folder);
  if (cluster === undefined) return;
  const addressesOf = (ports: Settings['api']) =>
    (['s3', 'dashboard', 'sftp'] as const)
      .filter((service) => service !== 'sftp' || ports.sftp)
      .map((service) => movedAddressOf(cluster, service, ports));
  const [s3, dashboard, sftp] = addressesOf(api);
  if (sftp && [s3?.port, api.dashboard && dashboard?.port].includes(sftp.port))
    throw refused(`SFTP cannot share port ${sftp.port} with S3 or the dashboard. Choose another`);
  if (api.dashboard && s3?.port === dashboard?.port)
    throw refused(`S3 and the dashboard cannot share port ${s3?.port}. Choose another`);
  const held = context.settings === undefined ? [] : addressesOf(context.settings.api);
  for (const address of addressesOf(api))
    if (!held.some(({ port }) => port === address.port)) await ensureFree(context.net, address);
}

async function checkAcme(folder: DataFolder, { api }: Settings): Promise<void> {
  if (!api.tls || api.acmeDirectory === '' || api.certificateFile !== '') return;
  // Before the first start, `--host` may yet give the name.
  const host = findStarted(folder)?.host;
  if (host !== undefined) (await import('#membership/tls/acme-certificate')).acmeNamesOf(api, host);
}

function checkWebsiteDomains({ api, s3 }: Settings): void {
  const names = [...publicNamesOf(api), ...s3.baseDomains.map((one) => `*.${one}`)];
  for (const domain of s3.websiteDomains) {
    const taken = names.find((one) => one.endsWith(`.${domain}`));
    if (taken !== undefined)
      throw refused(
        `With the website domain ${domain}, ${taken} would serve a website and not S3. Use a domain of its own, such as web.${domain}`,
      );
  }
}

/** Returns warnings. A certificate that has expired in use must not prevent a restart. */
function checkCertificate(
  folder: DataFolder,
  { api, s3 }: Settings,
  {
    shared,
    isNew,
    clock,
  }: Pick<CheckContext, 'clock'> & { shared: string | undefined; isNew: boolean },
): string[] {
  if (!api.tls || (api.certificateFile === '' && api.acmeDirectory === '')) return [];
  const wildcards = [...s3.baseDomains, ...s3.websiteDomains].map((domain) => `*.${domain}`);
  if (api.certificateFile === '')
    return wildcards.map(
      (name) =>
        `An ACME certificate cannot cover ${name}. List each bucket's name in api.acmeNames, or use --certificate.`,
    );
  const usesShared = shared !== undefined && !folder.files.existsSync(api.certificateFile);
  const certificate = new X509Certificate(
    usesShared ? shared : loadOwnCertificate(folder, api).certificate,
  );
  const covers = (name: string) =>
    isIP(name) ? certificate.checkIP(name) : certificate.checkHost(name.replace('*', 'any-bucket'));
  const warnings = [...publicNamesOf(api), ...wildcards]
    .filter((name) => covers(name) === undefined)
    .map(
      (name) => `${api.certificateFile} does not cover ${name}, so clients will refuse it there.`,
    );
  const { validToDate: end } = certificate;
  if (end.getTime() >= clock.nowUs() / 1000) return warnings;
  const message = `${api.certificateFile} expired on ${end.toISOString().slice(0, 10)}, so clients refuse it. Renew it`;
  if (isNew) throw new Failure('invalid', 'bad-certificate', message);
  return [...warnings, `${message}.`];
}
