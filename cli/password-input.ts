/**
 * Reads passwords and passphrases from terminals, pipes and files. Other users can see a command's
 * arguments.
 */

import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { readSmallFile, readSmallInput } from '#common/documents/operator-file';
import { Failure, isFailure } from '#common/failure';
import {
  isUndecoded,
  newPassphrase,
  newPassword,
  notUtf8,
  passphraseReadings,
  unlessEmpty,
  unlessUndecoded,
} from '#common/input/secrets';
import { decodeText } from '#common/text';

export interface PasswordInputOptions {
  /** Prompts twice on a terminal, because a typing error is invisible. */
  readonly twice?: boolean;
}

type Input = NodeJS.ReadStream;
type Questions = NodeJS.WritableStream;

export const readPassword = async (
  input: Input,
  questions: Questions,
  { twice = false }: PasswordInputOptions = {},
): Promise<string> => newPassword(await readNew(input, questions, { what: 'password', twice }));

export const readNewPassphrase = async (input: Input, questions: Questions): Promise<string> =>
  newPassphrase(await readNew(input, questions, { what: 'passphrase', twice: true }));

/** Asks for an existing password on a terminal. */
export const askPassword = async (
  input: Input,
  questions: Questions,
  label = 'Password',
): Promise<string> =>
  unlessEmpty(await prompt(input, questions, { label, twice: false }), label.toLowerCase());

/**
 * `open` gets the readings of an existing passphrase: today's, and those of earlier releases. Those
 * releases accepted a passphrase that is not UTF-8, so such a passphrase is refused only if it
 * opens nothing.
 */
export async function withPassphrases<T>(
  open: (readings: string[]) => Promise<T>,
  input: Input = process.stdin,
  questions: Questions = process.stderr,
): Promise<T> {
  const texts = input.isTTY
    ? [await prompt(input, questions, { label: 'Passphrase', twice: false })]
    : decodings(await readSmallInput(input, 'The passphrase')).map((text) =>
        text.replace(/\r?\n$/, ''),
      );
  const readings = passphraseReadings(...texts.map((text) => unlessEmpty(text, 'passphrase')));
  return await open(readings).catch((cause: unknown) => {
    if (!isFailure(cause) || cause.code !== 'wrong-passphrase' || !texts.every(isUndecoded))
      throw cause;
    throw new Failure(cause.kind, cause.code, notUtf8('passphrase'), { cause });
  });
}

/** For a volume's backup. The cloud tries the other readings of an existing passphrase. */
export function readPassphraseFile(path: string, { isNew }: { readonly isNew: boolean }): string {
  const text = decodeText(readSmallFile(path), path);
  if (isNew) return newPassphrase(text);
  return unlessEmpty(text.replace(/[\r\n]+$/, ''), `passphrase in ${path}`);
}

const readNew = async (
  input: Input,
  questions: Questions,
  { what, twice }: { readonly what: string; readonly twice: boolean },
): Promise<string> =>
  input.isTTY
    ? unlessUndecoded(await prompt(input, questions, { label: `New ${what}`, twice }), what)
    : decodeText(await readSmallInput(input, `The ${what}`), `The ${what}`);

/** Early releases assumed UTF-8, and so accepted any bytes. */
function decodings(bytes: Buffer): string[] {
  const assumed = new TextDecoder().decode(bytes);
  try {
    return [decodeText(bytes, 'The passphrase'), assumed];
  } catch (error) {
    if (!isFailure(error)) throw error;
    return [assumed];
  }
}

async function prompt(
  input: NodeJS.ReadStream,
  questions: NodeJS.WritableStream,
  { label, twice }: { readonly label: string; readonly twice: boolean },
): Promise<string> {
  // Discards the echo of the line editor.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output, terminal: true });
  // The iterator buffers lines typed ahead, and ends on Ctrl-C or Ctrl-D.
  const typed = lines[Symbol.asyncIterator]();
  const question = async (text: string): Promise<string> => {
    questions.write(text);
    const answer = await typed.next();
    questions.write('\n');
    if (answer.done !== true) return answer.value;
    throw new Failure(
      'closed',
      'interrupted',
      'No password was given. Type it at the prompt, or pass it on standard input',
    );
  };
  try {
    const password = await question(`${label}: `);
    if (!twice || (await question('Again: ')) === password) return password;
  } finally {
    lines.close();
  }
  throw new Failure(
    'invalid',
    'passwords-differ',
    'The passwords do not match, so nothing was changed. Run the command again',
  );
}
