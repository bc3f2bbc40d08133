/** The systems that a cloud changes as soon as it starts, so that a copy must not share them. */
import { parseDocument } from 'yaml';
import { Failure } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { takeOverAdvice } from '#common/outgoing-gate';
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

export function refuseOriginalSystems(folder: DataFolder): void {
  const copy = findRestoredCopy(folder);
  if (copy === undefined) return;
  for (const [key, system] of Object.entries(findSystems(folder))) {
    if (copy.systems[key] !== system) continue;
    const message = `This restored cloud would share ${system} with its original. For a rehearsal, change the setting ${key} in ${folder.root}. ${takeOverAdvice}`;
    throw new Failure('conflict', 'restored-copy', message);
  }
}
