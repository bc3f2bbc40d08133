/** Loads the parts of commands that are in `test/`, which the packages leave out. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common/failure';

/** The path is computed, so the bundler does not follow it. */
export async function loadFromCheckout<Exports>(command: string, path: string): Promise<Exports> {
  const file = join(import.meta.dirname, '..', path);
  if (fs.existsSync(file)) return await import(file);
  const message = `'${command}' is not part of the installed package: run it in a clone of the repository`;
  throw new Failure('missing', 'no-clone', message);
}
