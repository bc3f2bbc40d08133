/**
 * Remembers the files that passed the formatter and the linter, which have no cache of their own.
 * Their rules look at one file at a time.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifThere } from '#common/if-there';
import { trackedFiles } from './repository.ts';
import { root } from './test-files.ts';

/** They decide the rules, the files and the version of the tool. */
const configuration = ['biome.json', '.gitignore', 'package.json', 'package-lock.json'];
/** Beyond this, the command line would be too long, and the whole tree is checked. */
const pathsMax = 1000;

export interface UncheckedFiles {
  readonly paths: readonly string[];
  notePassed(): void;
}

export function findUnchecked(recordFile: string): UncheckedFiles {
  const digestOf = (path: string) => `${hash('md5', fs.readFileSync(join(root, path)))} ${path}`;
  const now = [
    ...configuration,
    ...trackedFiles().filter((path) => /\.(tsx?|css|json)$/.test(path)),
  ];
  const digests = new Map(now.map((path) => [path, digestOf(path)]));
  const passed = new Set(ifThere(() => fs.readFileSync(recordFile, 'utf8'))?.split('\n'));
  const paths = [...digests].filter(([, digest]) => !passed.has(digest)).map(([path]) => path);
  const isWhole = paths.length > pathsMax || configuration.some((path) => paths.includes(path));
  return {
    paths: isWhole ? ['.'] : paths,
    notePassed: () => {
      fs.mkdirSync(dirname(recordFile), { recursive: true });
      fs.writeFileSync(recordFile, [...digests.values()].join('\n'));
    },
  };
}
