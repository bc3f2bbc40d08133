/** Reads an operator's file of secrets. Errors never quote its content. */
import * as fs from 'node:fs';
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, systemCodeOf } from '../failure.ts';
import { readYamlFile } from './yaml-file.ts';

const othersBits = 0o077;

interface SecretFileSpec<S extends TSchema> {
  readonly schema: S;
  readonly code: string;
  /** The expected content, in words. */
  readonly expected: string;
}

/** Undefined if the file does not exist. Our own file must not be readable by others. */
export function readSecretFile<const S extends TSchema>(
  path: string,
  { schema, code, expected }: SecretFileSpec<S>,
): Static<S> | undefined {
  if (!fs.existsSync(path)) return undefined;
  const refused = (why: string) => new Failure('invalid', code, why);
  const { mode, uid } = fs.statSync(path);
  const user = process.geteuid?.();
  if (accessErrorOf(path, fs.constants.R_OK) === 'EACCES')
    throw refused(
      `${path} cannot be read by Pileus, which is user ${user}. Run chown ${user} ${path}`,
    );
  // A mounted Secret belongs to root, or is read-only.
  if (mode & othersBits && uid === user && accessErrorOf(path, fs.constants.W_OK) !== 'EROFS')
    throw refused(`${path} contains secrets and is readable by other users. Run chmod 600 ${path}`);
  const read = (found: unknown): Static<S> => {
    const document = found ?? {};
    if (Value.Check(schema, document)) return document;
    // Reports the error and its path, but never the value, which may be a key.
    const [first] = Value.Errors(schema, document);
    throw refused(
      `${path}: expected ${expected}; ${first?.instancePath || '/'} ${explain(first?.message)}`,
    );
  };
  return readYamlFile(path, { code, read, hasSecrets: true });
}

function accessErrorOf(path: string, mode: number): string | undefined {
  try {
    fs.accessSync(path, mode);
    return undefined;
  } catch (error) {
    return systemCodeOf(error);
  }
}

function explain(message = ''): string {
  if (message === 'schema is false') return 'is an unknown key. Check its spelling';
  // Without quotes, YAML reads 0123 as a number, and !abc, &abc and #abc as empty.
  const needsQuotes = /^must (be string|not have fewer than 1 characters)$/.test(message);
  return needsQuotes ? `${message}. Give its value in single quotes` : message;
}
