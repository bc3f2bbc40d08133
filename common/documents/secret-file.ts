/** Reads an operator's file of secrets. Errors never quote its content. */
import * as fs from 'node:fs';
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '../failure.ts';
import { readYamlFile } from './yaml-file.ts';

const othersBits = 0o077;

interface SecretFileSpec<S extends TSchema> {
  readonly schema: S;
  readonly code: string;
  /** The expected content, in words. */
  readonly expected: string;
}

/** Undefined if the file does not exist. A file that other users can read is refused. */
export function readSecretFile<const S extends TSchema>(
  path: string,
  { schema, code, expected }: SecretFileSpec<S>,
): Static<S> | undefined {
  if (!fs.existsSync(path)) return undefined;
  const refused = (why: string) => new Failure('invalid', code, why);
  if ((fs.statSync(path).mode & othersBits) !== 0)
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

function explain(message = ''): string {
  if (message === 'schema is false') return 'is an unknown key. Check its spelling';
  // Without quotes, YAML reads 0123 as a number, and !abc, &abc and #abc as empty.
  const needsQuotes = /^must (be string|not have fewer than 1 characters)$/.test(message);
  return needsQuotes ? `${message}. Give its value in single quotes` : message;
}
