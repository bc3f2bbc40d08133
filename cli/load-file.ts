/** Loads a module synchronously. `tools/program/light-bundle.ts` replaces this file. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

export const loadFile = (file: URL) => createRequire(file)(fileURLToPath(file));
