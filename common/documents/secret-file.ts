/** Files of the data folder that people write secrets into. What is wrong with one is told, and never what stands in it. */
import * as fs from 'node:fs';
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '../failure.ts';
import { readYamlFile } from './yaml-file.ts';

const othersBits = 0o077;

interface SecretFileSpec<S extends TSchema> {
  readonly schema: S;
  /** Of the failure. */
  readonly code: string;
  /** In words. */
  readonly expected: string;
}

/** Nothing when there is no such file; one that others may read is refused. */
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
    // What is wrong and where, never the value: it may be a key.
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
