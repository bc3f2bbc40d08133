/** Passwords come from a terminal without being shown, or from a pipe; never from arguments, which all users of a machine may read. */

import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { Failure } from '#common/failure';
import { decodeText } from '#common/text';

export interface PasswordInputOptions {
  /** Whether a person has to type it again: nobody sees what they mistyped. */
  readonly twice?: boolean;
  /** For a passphrase that data is encrypted with already: earlier versions replaced bytes that are not UTF-8, and it must still match. */
  readonly asBefore?: boolean;
}

export async function readPassword(
  input: NodeJS.ReadStream,
  questions: NodeJS.WritableStream,
  { twice = false, asBefore = false }: PasswordInputOptions = {},
): Promise<string> {
  const password = input.isTTY
    ? await ask(input, questions, twice)
    : (asBefore ? await text(input) : decodeText(await buffer(input), 'The password')).replace(
        /\r?\n$/,
        '',
      );
  if (password !== '') return password;
  throw new Failure(
    'invalid',
    'no-password',
    'The password is empty. Enter at least one character',
  );
}

async function ask(
  input: NodeJS.ReadStream,
  questions: NodeJS.WritableStream,
  twice: boolean,
): Promise<string> {
  // Line editing echoes to its output: this one drops everything.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output, terminal: true });
  // Holds what was typed ahead, and ends with Ctrl-C or Ctrl-D.
  const typed = lines[Symbol.asyncIterator]();
  const question = async (words: string): Promise<string> => {
    questions.write(words);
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
    const password = await question('New password: ');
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
