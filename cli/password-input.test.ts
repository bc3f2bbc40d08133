import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { Failure } from '#common/failure';
import { withCode } from '#common/testing/failures';
import { readNewPassphrase, readPassword, withPassphrases } from './password-input.ts';

function typed(text: string | Buffer, isTTY: boolean) {
  const input = Object.assign(new PassThrough(), { isTTY, setRawMode: () => undefined });
  const questions = new PassThrough();
  // A terminal's input stays open.
  if (isTTY) input.write(text);
  else input.end(text);
  return {
    answer: readPassword(input as unknown as NodeJS.ReadStream, questions, { twice: true }),
    shown: () => String(questions.read(questions.readableLength)),
  };
}

const piped = (bytes: string | Buffer) =>
  [new PassThrough().end(bytes) as unknown as NodeJS.ReadStream, new PassThrough()] as const;

test.each(['a  b', 'a  b\n', 'a  b\r\n\r\n', '\na  b\n \n', '\ufeffa  b\r'])(
  'the line ends and blank lines of %j are no part of a secret',
  async (text) => {
    expect(await readPassword(...piped(text))).toBe('a  b');
    expect(await readNewPassphrase(...piped(Buffer.from(text, 'utf16le')))).toBe('a  b');
  },
);

test('a secret that its owner could not type is trimmed or refused', async () => {
  expect(await readNewPassphrase(...piped(' a b\u00a0\t\n'))).toBe('a b');
  await expect(readPassword(...piped('a b \n'))).rejects.toThrow(withCode('bad-password'));
  for (const read of [readPassword, readNewPassphrase]) {
    await expect(read(...piped('\n'))).rejects.toThrow(withCode('no-password'));
    for (const text of ['a\nb', 'a\u00a0b', 'a\u200bb', 'a\tb'])
      await expect(read(...piped(text))).rejects.toThrow(withCode('bad-password'));
  }
});

test.each([
  ['a b\r\n', 'a b\n'],
  ['a b\n', 'a b'],
  ['a b ', 'a b\n'],
  ['a\r\nb  \n', 'a\r\nb  \n\n'],
  ['a b', 'a b \r\n\r\n'],
])('a backup with the passphrase %j opens with %j', async (stored, given) => {
  expect(await withPassphrases(async (all) => all, ...piped(given))).toContain(stored);
});

test('a passphrase that is not UTF-8 opens what it encrypted, and is otherwise refused for that', async () => {
  const latin = Buffer.from('grün\r', 'latin1');
  const opening = (stored: string) => async (readings: string[]) => {
    if (!readings.includes(stored)) throw new Failure('denied', 'wrong-passphrase', 'Wrong');
  };
  await withPassphrases(opening('gr\ufffdn'), ...piped(latin));
  await expect(withPassphrases(opening('grün'), ...piped(latin))).rejects.toThrow(
    withCode('wrong-passphrase', 'not UTF-8'),
  );
  await expect(withPassphrases(opening('grün'), ...piped('blau'))).rejects.toThrow(
    withCode('wrong-passphrase', 'Wrong'),
  );
  await expect(typed(Buffer.concat([latin, latin]), true).answer).rejects.toThrow(
    withCode('bad-password', 'not UTF-8'),
  );
});

test('shows the prompts on a terminal without echoing the input', async () => {
  const right = typed('secret\rsecret\r', true);
  expect(await right.answer).toBe('secret');
  expect(right.shown()).toBe('New password: \nAgain: \n');
  await expect(typed('secret\rsecert\r', true).answer).rejects.toThrow(
    withCode('passwords-differ'),
  );
  await expect(typed('secret\r\u0003', true).answer).rejects.toThrow(withCode('interrupted'));
});
