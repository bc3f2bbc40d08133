/** The systems that a cloud changes as soon as it starts, so that a copy must not share them. */

import { parseDocument } from 'yaml';
import { Failure } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { takeOverAdvice } from '#common/outgoing-gate';
import { variableOf } from '#common/settings';
import { readVariable } from '#common/system/environment';
import type { DataFolder } from '#membership/folder/data-folder';
import { findRestoredCopy } from '#membership/folder/restored-copy';

/** From a setting's text to the system that it names, without credentials; empty for none. */
const systemOf: Readonly<Record<string, (text: string) => string>> = {
  'state.url': (text) => {
    const url = URL.parse(text);
    const host = url?.host || url?.searchParams.get('host');
    return text && `the database ${host ?? ''}${url?.pathname ?? ''}`;
  },
  'compute.libvirtUri': (text) =>
    text.startsWith('esx:') ? `the ESXi host ${URL.parse(text)?.host}` : '',
  'network.physicalNetworks': (text) => text && `the physical networks ${text}`,
};

/** Reads the files unchecked, since a restore may come before what other settings name. */
export function findSystems(folder: DataFolder): Record<string, string> {
  const documents = ['settings.local.yaml', 'settings.yaml']
    .map((name) => folder.path(name))
    .filter((path) => folder.files.existsSync(path))
    .map((path) => parseDocument(readOperatorFile(path)));
  const textOf = (key: string) =>
    documents.flatMap((one) => one.get(key) ?? one.getIn(key.split('.')) ?? [])[0] ?? '';
  const systems = Object.entries(systemOf).map(([key, name]) => [key, name(String(textOf(key)))]);
  return Object.fromEntries(systems.filter(([, system]) => system !== ''));
}

/**
 * A backup lacks the original's variables, so a system that a variable names counts as the
 * original's.
 */
export function refuseOriginalSystems(folder: DataFolder, env = process.env): void {
  const copy = findRestoredCopy(folder);
  if (copy === undefined) return;
  const written = findSystems(folder);
  const refusal = (system: string, remedy: string) => {
    const message = `This restored cloud may share ${system} with its original. For a rehearsal, ${remedy}. ${takeOverAdvice}`;
    return new Failure('conflict', 'restored-copy', message);
  };
  for (const [key, name] of Object.entries(systemOf)) {
    const [section = '', setting = ''] = key.split('.');
    const variable = variableOf(section, setting);
    const [ofVariable, ofFile] = [name(readVariable(env, variable) ?? ''), written[key]];
    const change = `the setting ${key} in ${folder.path('settings.yaml')}`;
    if (ofVariable !== '')
      throw refusal(ofVariable, `unset ${variable}, and name a copy by ${change}`);
    if (ofFile !== undefined && ofFile === copy.systems[key])
      throw refusal(ofFile, `change ${change}`);
  }
}
