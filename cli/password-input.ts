/** Reads a password from a terminal or a pipe. Arguments would be visible to other users. */

import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { Failure } from '#common/failure';
import { decodeText } from '#common/text';

export interface PasswordInputOptions {
  /** Prompts twice on a terminal, because a typing error is invisible. */
  readonly twice?: boolean;
  /** Replaces invalid UTF-8 as earlier releases did, so that existing passphrases still match. */
  readonly asBefore?: boolean;
}

export async function readPassword(
  input: NodeJS.ReadStream,
  questions: NodeJS.WritableStream,
  { twice = false, asBefore = false }: PasswordInputOptions = {},
): Promise<string> {
  const password = input.isTTY
    ? await prompt(input, questions, twice)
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

async function prompt(
  input: NodeJS.ReadStream,
  questions: NodeJS.WritableStream,
  twice: boolean,
): Promise<string> {
  // Discards the echo of the line editor.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output, terminal: true });
  // The iterator buffers lines typed ahead, and ends on Ctrl-C or Ctrl-D.
  const typed = lines[Symbol.asyncIterator]();
  const question = async (label: string): Promise<string> => {
    questions.write(label);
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
