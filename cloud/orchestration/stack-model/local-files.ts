/**
 * Collects a template, its environments and their files from disk, under the `file:` URLs that the
 * `openstack` client uses. A name that the stack already stores as written, as stacks from the
 * dashboard do, is left unchanged.
 */

import { fileURLToPath, pathToFileURL } from 'node:url';
import { decodeText, Failure, isFailure } from '#common';
import { inFile } from '../template/problem.ts';
import { readInterface } from '../template/template.ts';
import { withStringsReplaced } from '../template/yaml.ts';
import { isTemplateText } from './check-content.ts';

export interface LocalPaths {
  readonly template: string | undefined;
  readonly environments: readonly string[];
}

export interface LocalDisk {
  read(path: string): Uint8Array;
  readonly stored: ReadonlySet<string>;
}

export interface LocalFiles {
  readonly template?: string;
  readonly environment_files: readonly string[];
  readonly files: Readonly<Record<string, string>>;
}

type NamesFile = (keys: readonly string[], value: string) => boolean;

const inTemplate: NamesFile = (keys, value) =>
  keys.at(-1) === 'get_file' || (keys.at(-1) === 'type' && /\.(?:yaml|template)$/.test(value));

const inEnvironment: NamesFile = (keys, value) =>
  keys[0] === 'resource_registry' &&
  !['base_url', 'hooks', 'restricted_actions'].includes(keys.at(-1) ?? '') &&
  !value.includes('::');

export function collectLocalFiles(paths: LocalPaths, { read, stored }: LocalDisk): LocalFiles {
  const files = new Map<string, string>();
  const linked = (text: string, from: string, namesFile: NamesFile): string =>
    withStringsReplaced(text, (keys, value) => (namesFile(keys, value) ? add(value, from) : value));

  const add = (written: string, from: string): string => {
    const url = URL.parse(written, pathToFileURL(from).href);
    if (url?.protocol !== 'file:' || url.host !== '') return written;
    const name = stored.has(written) ? written : urlAsTheClient(url, stored);
    if (files.has(name)) return name;
    const path = fileURLToPath(url);
    let text: string;
    try {
      text = decodeText(read(path), path);
    } catch (error) {
      if (!isFailure(error)) throw error;
      // The stack's stored copy is used if the file is not on this machine.
      if (error.kind === 'missing' && stored.has(name)) return name;
      throw new Failure(error.kind, error.code, `${error.message} (named in ${from})`);
    }
    // Set before its references are followed, because they may form a cycle.
    files.set(name, text);
    if (isTemplateText(text)) files.set(name, linked(text, path, inTemplate));
    return name;
  };

  const document = (path: string, namesFile: NamesFile): string => {
    const text = decodeText(read(path), path);
    if (text.trim() === '')
      throw new Failure('invalid', 'unreadable-text', `${path} is empty. Check the path`);
    try {
      if (namesFile === inTemplate) readInterface(text);
    } catch (error) {
      throw isFailure(error, 'invalid') ? inFile(error, path) : error;
    }
    return linked(text, path, namesFile);
  };

  const template = paths.template === undefined ? undefined : document(paths.template, inTemplate);
  const environments = paths.environments.map((path) => {
    const name = pathToFileURL(path).href;
    files.set(name, document(path, inEnvironment));
    return name;
  });
  return {
    ...(template !== undefined && { template }),
    environment_files: environments,
    files: Object.fromEntries(files),
  };
}

/** The client escapes the folder but not the file name, so an equivalent stored name wins. */
function urlAsTheClient({ href }: URL, stored: ReadonlySet<string>): string {
  return [...stored].find((name) => URL.parse(name)?.href === href) ?? href;
}
