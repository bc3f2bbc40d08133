/** Finds the servers that tests start. */
import * as fs from 'node:fs';
import { join } from 'node:path';

/** A program from the folders in `PILEUS_TEST_PATH`, which selects other versions than Debian's. */
export const findTestProgram = (name: string): string | undefined =>
  (process.env.PILEUS_TEST_PATH?.split(':') ?? [])
    .map((folder) => join(folder, name))
    .find((path) => fs.existsSync(path));
