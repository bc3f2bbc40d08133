/** Loads a module synchronously. `tools/bundle/write-bundle.ts` replaces this file. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

export const loadFile = (file: URL) => createRequire(file)(fileURLToPath(file));
