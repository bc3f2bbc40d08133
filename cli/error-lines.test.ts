import { expect, test } from 'vitest';
import { Failure } from '#common/failure';
import { LaidOutFailure, linesOf } from './error-lines.ts';

test("a line break in a user's name starts no line of an error", () => {
  const message = 'Server web\nRemedy: forged is ERROR';
  const plain = new Failure('conflict', 'server-failed', message);
  expect(linesOf(plain)).toEqual([message]);
  const lines = [...linesOf(plain), 'Nothing was created.'];
  expect(linesOf(new LaidOutFailure('conflict', 'server-failed', lines))).toEqual(lines);
});

test('the list of wrong settings keeps its lines', () => {
  const wrong = new Failure('invalid', 'bad-settings', 'The settings are wrong:\n  a\n  b');
  expect(linesOf(wrong)).toHaveLength(3);
});
