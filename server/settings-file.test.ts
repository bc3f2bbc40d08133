import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  type Setting,
  type SettingsDeclaration,
  systemClock,
  systemNet,
  systemRandom,
} from '#common';
import { withCode } from '#common/testing/failures';
import { claimDataFolder, type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { ensureCa } from '#membership/tls/certificates';
import { loadOwnCertificate, sharedCopyPath, shareRenewal } from '#membership/tls/own-certificate';
import { issueCertificate } from '#wire';
import { readSettings, settingsSections } from './settings.ts';
import { checkSettings } from './settings-check.ts';
import {
  endFallback,
  fallBack,
  findUndoneCause,
  prepareFallback,
  storedSettings,
} from './settings-fallback.ts';
import { planChange } from './settings-file.ts';

let folder: DataFolder;
beforeEach(() => {
  folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'settings-')));
});
afterEach(() => fs.rmSync(folder.root, { recursive: true }));

const text = () => fs.readFileSync(folder.path('settings.yaml'), 'utf8');

const context = { clock: systemClock, net: systemNet };

/** What `pileus settings set` does before it restarts the cloud. */
async function set(values: Record<string, string | undefined>, clock = systemClock) {
  const { proposal, store } = planChange(folder, values);
  const { warnings } = await checkSettings(folder, { ...context, clock }, proposal);
  store();
  return { changed: Object.keys(proposal.values), warnings };
}

test.each([
  ['empty', ''],
  ['with only a comment', '# mine\n'],
  ['with an empty section', '# mine\napi:\n'],
  ['with a dotted name', '# mine\napi.tls: false\n'],
  ['in flow style', '{ api: { tls: false } } # mine\n'],
  ['from Windows', '\ufeffapi:\r\n  tls: false # mine\r\n'],
])('a file %s is changed, and keeps its comment', async (_, before) => {
  fs.writeFileSync(folder.path('settings.yaml'), before);
  expect((await set({ 'api.tls': 'true' })).changed).toEqual(['api.tls']);
  expect(readSettings(folder).api.tls).toBe(true);
  expect(text().includes('# mine')).toBe(before.includes('# mine'));
  await set({ 'api.tls': undefined });
  expect(readSettings(folder).api.tls).toBe(false);
});

test.each<Record<string, string>>([
  { 'api.tsl': 'true' },
  { 'api.acmePort': 'eighty' },
  { 'api.dashboard': 'false' },
  { 's3.notificationTargets': 'hook=127.0.0.1:9090' },
  { 's3.corsOrigins': 'app.example.org' },
  { 'proxy.requestsInFlightMax': '5.000' },
  { 'gateway.segmentBytes': '1000001' },
  { 'compute.cpuMode': 'custom' },
  { 'cloud.replicas': '1' },
  { 'api.tls': 'true', 'api.certificateFile': '/nonexistent', 'api.keyFile': '/nonexistent' },
  { 'api.publicHost': 's3.example.org', 's3.websiteDomains': 'example.org' },
])('%j is refused, and the file stays', async (values) => {
  fs.writeFileSync(folder.path('pileus.json'), '{}');
  fs.writeFileSync(folder.path('settings.yaml'), '# mine\n');
  fs.writeFileSync(folder.path('settings.local.yaml'), 'api: { dashboard: true }');
  const code = 'api.keyFile' in values ? 'bad-certificate' : 'bad-settings';
  await expect(set(values)).rejects.toThrow(withCode(code));
  expect(text()).toBe('# mine\n');
});

/** Any text is valid for these: words, names that need not exist, secrets and templates. */
const freeText = new Set([
  ...['identity.passwordRegexDescription', 'identity.federationAudience', 'network.dnsDomain'],
  ...['image.injectExemptRoles', 'metering.remoteWriteToken', 'swift.infoAdminKey'],
  ...['swift.nameForbiddenChars', 'swift.crossDomainPolicy', 'swift.corsExposeHeaders'],
  ...['swift.rateExempt', 'swift.rateBlocked', 'swift.tempUrlIncomingRemove'],
  ...['swift.tempUrlIncomingAllow', 'swift.tempUrlOutgoingRemove', 'swift.tempUrlOutgoingAllow'],
  // They are read only with `api.tls`, and checked when it is turned on.
  ...['api.certificateFile', 'api.keyFile'],
]);

function wrongValuesOf(setting: Setting): string[] {
  if (setting.type === 'text') return ['a:b://(c/ ?'];
  if (setting.type === 'switch' || setting.type === 'choice') return ['perhaps', ''];
  return ['many', '', '5.000', `${setting.min - 1}`, `${setting.max + 1}`];
}

test('a wrong value of any setting is refused before the file is written', async () => {
  const sections: Record<string, SettingsDeclaration> = settingsSections;
  const accepted: string[] = [];
  for (const [section, declaration] of Object.entries(sections))
    for (const [name, setting] of Object.entries(declaration)) {
      const key = `${section}.${name}`;
      for (const value of freeText.has(key) ? [] : wrongValuesOf(setting))
        await set({ [key]: value }).then(
          () => accepted.push(`${key}=${value}`),
          (error) => expect(error).toEqual(withCode('bad-settings', key)),
        );
    }
  expect(accepted).toEqual([]);
  expect(storedSettings(folder)).toBe('');
});

test('a setting without effect is stored with a warning', async () => {
  expect((await set({ 'swift.nameForbiddenChars': '#' })).warnings).toEqual([
    'swift.nameForbiddenChars has no effect: it needs the stage name-check in swift.pipeline.',
  ]);
  expect(
    (await set({ 'swift.pipeline': 'name-check', 'swift.nameForbiddenChars': '?' })).warnings,
  ).toEqual([]);
});

async function certificateFiles(clock = systemClock) {
  fs.mkdirSync(folder.path('secrets'), { recursive: true });
  const parts = { clock, random: systemRandom, clusterId: 'test' };
  const authority = await ensureCa(folder, parts);
  const pair = await issueCertificate({ authority, name: 'a', hosts: ['a.example'], ...parts });
  const files = { certificateFile: folder.path('own.pem'), keyFile: folder.path('own.pem') };
  fs.writeFileSync(files.certificateFile, pair.certificate + pair.key);
  const values = {
    'api.tls': 'true',
    'api.certificateFile': files.certificateFile,
    'api.keyFile': files.keyFile,
  };
  return { files, values, pair: loadOwnCertificate(folder, files) };
}

const inDays = (days: number): typeof systemClock =>
  Object.assign(Object.create(systemClock), {
    nowUs: () => (Date.now() + days * 86_400_000) * 1000,
  });

test('an expired certificate is refused, and one that expired in use only warns', async () => {
  const { values } = await certificateFiles();
  await expect(set(values, inDays(40_000))).rejects.toThrow(
    withCode('bad-certificate', 'expired on'),
  );
  await set(values);
  const { warnings } = await set({ 's3.region': 'a' }, inDays(40_000));
  expect(warnings).toEqual([expect.stringContaining('expired on')]);
});

test('a member without the files checks and uses the shared copy, which follows renewals', async () => {
  const { files, values, pair } = await certificateFiles();
  const { proposal } = planChange(folder, values);
  fs.writeFileSync(sharedCopyPath(folder, files), pair.certificate + pair.key);
  const renewed = (await certificateFiles(inDays(1))).pair;
  shareRenewal(folder, files, renewed);
  shareRenewal(folder, files, pair);
  fs.rmSync(files.certificateFile);
  expect(loadOwnCertificate(folder, files)).toEqual(renewed);
  fs.rmSync(sharedCopyPath(folder, files));
  await expect(checkSettings(folder, context, proposal)).rejects.toThrow(
    withCode('bad-certificate'),
  );
  const shared = { ...proposal, certificate: pair.certificate };
  expect(await checkSettings(folder, context, shared)).toEqual({ warnings: [] });
});

test('a change with which the cloud has started outlives later failures', async () => {
  claimDataFolder(folder, process.pid);
  await set({ 'api.tls': 'true' });
  prepareFallback(folder, '');
  endFallback(folder);
  expect(fallBack(folder, 'of a container whose supervisor has the same PID')).toBe(false);
  expect(readSettings(folder).api.tls).toBe(true);
});

test('a failed restart puts the previous file back once, and keeps the cause', async () => {
  claimDataFolder(folder, process.pid);
  fs.writeFileSync(folder.path('settings.yaml'), '# mine\n');
  const startedWith = storedSettings(folder);
  await set({ 's3.region': 'new' });
  expect(fallBack(folder, 'of a start that is no restart')).toBe(false);
  prepareFallback(folder, startedWith);
  expect([fallBack(folder, 'first'), fallBack(folder, 'second')]).toEqual([true, false]);
  endFallback(folder);
  expect([text(), findUndoneCause(folder)]).toEqual(['# mine\n', 'first']);
  expect(fs.readFileSync(folder.path('settings.yaml.rejected'), 'utf8')).toContain('new');
  prepareFallback(folder, startedWith);
  expect(findUndoneCause(folder)).toBeUndefined();
});

test('a change does not overwrite one that was stored during its check', async () => {
  const slow = planChange(folder, { 'api.tls': 'true' });
  await set({ 's3.region': 'other' });
  expect(slow.store).toThrow(withCode('bad-settings', 'Repeat the command'));
  expect(readSettings(folder).s3.region).toBe('other');
});

test('undoing a change does not bring back an edit with which the start failed', () => {
  claimDataFolder(folder, process.pid);
  const edited = 'storage: { indexFolder: /nonexistent }\n';
  fs.writeFileSync(folder.path('settings.yaml'), edited);
  const { store, undo } = planChange(folder, { 's3.region': 'new' });
  store();
  undo();
  expect(text()).toBe(edited);
  store();
  prepareFallback(folder, '');
  fallBack(folder, 'The index folder does not exist');
  undo();
  expect(text()).toBe('');
});
