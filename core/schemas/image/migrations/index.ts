/** The image service's migrations in order. */
import type { ModuleMigrations } from '#core/state';
import { createImageTables } from './0001-image.ts';
import { createMetadefTables } from './0002-metadefs.ts';
import { addUnpackedBytes } from './0003-unpacked-bytes.ts';
import { allowEqualHashes } from './0004-equal-hashes.ts';

export const imageMigrations: ModuleMigrations = {
  room: 'image',
  steps: [
    { number: 1, name: 'image', apply: createImageTables },
    { number: 2, name: 'metadefs', apply: createMetadefTables },
    { number: 3, name: 'unpacked bytes', apply: addUnpackedBytes },
    { number: 4, name: 'equal hashes', apply: allowEqualHashes },
  ],
};
