/**
 * Plans an edit of `settings.yaml` that keeps its comments, or refuses an edit that cannot apply.
 */

import * as fs from 'node:fs';
import { isMap, parseDocument } from 'yaml';
import { Failure } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { badInput, isBadInput } from '#common/input/bad-input';
import { parseTyped, type SettingsDeclaration, suggest, type Written } from '#common/settings';
import type { SettingsProposal } from '#membership/call-types';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { ownCertificate, sharedCopyPath } from '#membership/tls/own-certificate';
import { examineFolder, readSettings, settingsSections } from './settings.ts';
import { overridden } from './settings-check.ts';
import { migrateDocument } from './settings-migration.ts';

export interface SettingsChange {
  /** For `checkSettings`, which must pass before `store`. */
  readonly proposal: Required<Pick<SettingsProposal, 'text' | 'values'>> & SettingsProposal;
  store(): void;
  /** Keeps what was written since: a later edit, or the file to which a failed start returned. */
  undo(): void;
}

const sections: Readonly<Record<string, SettingsDeclaration>> = settingsSections;
const refused = (message: string) => new Failure('invalid', 'bad-settings', message);

/** `values` are texts by `SECTION.NAME`. Undefined returns a setting to its default. */
export function planChange(
  folder: DataFolder,
  values: Readonly<Record<string, string | undefined>>,
): SettingsChange {
  const path = folder.path('settings.yaml');
  const wanted = Object.entries(values).map(([key, text]) => parseChange(key, text));
  const read = () => (fs.existsSync(path) ? readOperatorFile(path) : '');
  const before = read();
  const document = parseDocument(before);
  // The reader names the error and its line.
  if (document.errors.length > 0) readSettings(folder);
  migrateDocument(document);
  const changed: Record<string, Written | null> = {};
  for (const { key, section, name, value } of wanted) {
    const place = document.has(key) ? [key] : [section, name];
    const present: unknown = document.getIn(place);
    if (present === value || (present === undefined && value === '' && isEmptyByDefault(key)))
      continue;
    changed[key] = value ?? null;
    if (place.length > 1 && !isMap(document.get(section)))
      document.set(section, document.createNode({}));
    if (value === undefined) document.deleteIn(place);
    else document.setIn(place, value);
  }
  const text = Object.keys(changed).length === 0 ? before : String(document);
  const { settings, written } = examineFolder(
    folder,
    process.env,
    parseDocument(text).toJS() ?? {},
  );
  checkApplies(folder, written, wanted);
  const { api } = settings;
  const isShared =
    Object.keys(values).some((key) => /^api\.(tls|certificateFile|keyFile)$/.test(key)) &&
    api.tls &&
    findMemberId(folder) !== undefined &&
    fs.existsSync(api.certificateFile);
  const pair = isShared ? ownCertificate(api.certificateFile, api.keyFile) : undefined;
  const write = (content: string) => {
    if (text !== before) writeAsOwner(folder, path, content);
  };
  return {
    proposal: { text, values: changed, ...(pair && { certificate: pair.certificate }) },
    store: () => {
      if (read() !== before) {
        const message = `${path} was changed while this change was checked. Repeat the command`;
        throw new Failure('conflict', 'bad-settings', message);
      }
      if (pair !== undefined)
        writeAsOwner(folder, sharedCopyPath(folder, api), pair.certificate + pair.key);
      write(text);
    },
    undo: () => {
      if (read() === text) write(before);
    },
  };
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

/** These settings shape a new cloud's ring, and are not read again. */
const ofFirstStart = ['cloud.devices', 'cloud.replicas', 'cloud.partPower'];

function checkApplies(
  folder: DataFolder,
  written: Parameters<typeof overridden>[0],
  wanted: readonly ReturnType<typeof parseChange>[],
): void {
  for (const { key, value = null } of wanted) {
    if (ofFirstStart.includes(key) && fs.existsSync(folder.path('pileus.json')))
      throw refused(`${key} applies only at the first start. See \`pileus ring --help\``);
    const [sentence] = overridden(written, { [key]: value });
    if (sentence !== undefined) throw refused(sentence);
  }
}

/** The command may run as root for a cloud that does not run as root. */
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
