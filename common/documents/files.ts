/**
 * The calls for small files that are read and written whole, such as those of a data folder. They
 * are a part of `node:fs`, and most of them block. Stored data goes through `Disk` instead.
 */
// A namespace that is used as a value would load all the lazy parts of the module.
import fs from 'node:fs';

type Blocking =
  | `${'access' | 'exists' | 'stat' | 'statfs' | 'realpath' | 'readdir' | 'readlink'}Sync`
  | `${'open' | 'close' | 'fstat' | 'fsync' | 'read' | 'readFile' | 'writeFile' | 'truncate'}Sync`
  | `${'mkdir' | 'rename' | 'rm' | 'symlink' | 'unlink'}Sync`;

type Waiting =
  | ('open' | 'stat' | 'realpath' | 'readdir' | 'readlink' | 'readFile')
  | ('writeFile' | 'appendFile' | 'mkdir' | 'rename' | 'rm' | 'rmdir' | 'symlink');

export interface Files extends Pick<typeof fs, Blocking> {
  readonly promises: Pick<typeof fs.promises, Waiting>;
}

export const systemFiles: Files = fs;
