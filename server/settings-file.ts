/** Edits `settings.yaml`, keeping its comments. A change that could not apply is refused. */

import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { isIP } from 'node:net';
import { isMap, parseDocument } from 'yaml';
import { publicNamesOf } from '#cloud/api/settings';
import { Failure } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { badInput, isBadInput } from '#common/input/bad-input';
import { parseTyped, type SettingsDeclaration, suggest, variableOf } from '#common/settings';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { ownCertificate } from '#membership/tls/public-tls';
import { examineFolder, readSettings, type Settings, settingsSections } from './settings.ts';

const sections: Readonly<Record<string, SettingsDeclaration>> = settingsSections;
const refused = (message: string) => new Failure('invalid', 'bad-settings', message);

export function editSettings(
  folder: DataFolder,
  values: Readonly<Record<string, string | undefined>>,
): { changed: string[]; warnings: string[] } {
  const path = folder.path('settings.yaml');
  const wanted = Object.entries(values).map(([key, text]) => parseChange(key, text));
  const before = fs.existsSync(path) ? readOperatorFile(path) : '';
  const document = parseDocument(before);
  // The reader names the error and its line.
  if (document.errors.length > 0) readSettings(folder);
  const changed: string[] = [];
  for (const { key, section, name, value } of wanted) {
    const place = document.has(key) ? [key] : [section, name];
    const present: unknown = document.getIn(place);
    if (present === value || (present === undefined && value === '' && isEmptyByDefault(key)))
      continue;
    changed.push(key);
    if (place.length > 1 && !isMap(document.get(section)))
      document.set(section, document.createNode({}));
    if (value === undefined) document.deleteIn(place);
    else document.setIn(place, value);
  }
  const after = changed.length === 0 ? before : String(document);
  const { settings, written } = examineFolder(
    folder,
    process.env,
    parseDocument(after).toJS() ?? {},
  );
  checkApplies(folder, written, wanted);
  const warnings = checkNames(settings);
  if (changed.length > 0) writeAsOwner(folder, path, after);
  return { changed, warnings };
}

function isEmptyByDefault(key: string): boolean {
  const [section = '', name = ''] = key.split('.');
  return sections[section]?.[name]?.default === '';
}

function parseChange(key: string, text: string | undefined) {
  const known = Object.entries(sections).flatMap(([section, all]) =>
    Object.entries(all).map(([name, setting]) => ({ section, name, setting })),
  );
  const keyOf = ({ section, name }: (typeof known)[number]) => `${section}.${name}`;
  const found = known.find((one) => keyOf(one) === key);
  if (found === undefined)
    throw refused(
      `There is no setting ${key}${suggest(key, known.map(keyOf))}. See \`pileus settings show\``,
    );
  if (text === undefined) return { ...found, key, value: undefined };
  try {
    const value = parseTyped(found.name, found.setting, text, (cause) => {
      throw badInput(cause);
    });
    return { ...found, key, value };
  } catch (error) {
    throw isBadInput(error) ? refused(`${key} is wrong: ${error.message}`) : error;
  }
}

/** These shape a new cloud's ring, and are not read again. */
const ofFirstStart = ['cloud.devices', 'cloud.replicas', 'cloud.partPower'];

function checkApplies(
  folder: DataFolder,
  settings: Readonly<Record<string, Readonly<Record<string, unknown>>>>,
  wanted: readonly ReturnType<typeof parseChange>[],
): void {
  for (const { key, section, name, value } of wanted) {
    if (ofFirstStart.includes(key) && fs.existsSync(folder.path('pileus.json')))
      throw refused(`${key} applies only at the first start. See \`pileus ring --help\``);
    if (value !== undefined && settings[section]?.[name] !== value)
      throw refused(
        `${key} is also set by ${variableOf(section, name)} or in settings.local.yaml, which take precedence. Change it there`,
      );
  }
}

/** Returns a warning for the names that the certificate lacks. */
function checkNames({ api, s3 }: Settings): string[] {
  const { baseDomains: ofBuckets, websiteDomains: ofSites } = s3;
  const own = publicNamesOf(api);
  for (const domain of ofSites) {
    const taken = [...own, ...ofBuckets.map((one) => `*.${one}`)].find((one) =>
      one.endsWith(`.${domain}`),
    );
    if (taken !== undefined)
      throw refused(
        `With the website domain ${domain}, ${taken} would serve a website and not S3. Use a domain of its own, such as web.${domain}`,
      );
  }
  if (!api.tls || (api.certificateFile === '' && api.acmeDirectory === '')) return [];
  const wildcards = [...ofBuckets, ...ofSites].map((domain) => `*.${domain}`);
  if (api.certificateFile === '')
    return wildcards.map(
      (name) =>
        `An ACME certificate cannot cover ${name}. List each bucket's name in api.acmeNames, or use --certificate.`,
    );
  const certificate = new X509Certificate(
    ownCertificate(api.certificateFile, api.keyFile).certificate,
  );
  const covers = (name: string) =>
    isIP(name) ? certificate.checkIP(name) : certificate.checkHost(name.replace('*', 'any-bucket'));
  return [...own, ...wildcards]
    .filter((name) => covers(name) === undefined)
    .map(
      (name) => `${api.certificateFile} does not cover ${name}, so clients will refuse it there.`,
    );
}

/** The command may run as root for a cloud that does not. */
function writeAsOwner(folder: DataFolder, path: string, text: string): void {
  fs.mkdirSync(folder.root, { recursive: true, mode: 0o700 });
  const { uid, gid } = fs.statSync(folder.root);
  if (process.geteuid?.() !== 0 || uid === 0) {
    writePrivate(folder.files, path, text);
    return;
  }
  process.setegid?.(gid);
  try {
    process.seteuid?.(uid);
    writePrivate(folder.files, path, text);
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}
