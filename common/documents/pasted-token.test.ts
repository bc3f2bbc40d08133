import { expect, test } from 'vitest';
import { decodeToken, encodeToken } from './pasted-token.ts';

const [prefix, document] = ['pileus-test-1.', { secret: 'a?b>c~' }];
const token = encodeToken(prefix, document);

test.each([
  ` ${token}\r`,
  `\ufeff${token}`,
  `\u201c${token}\u201d.`,
  token.replace(/.{9}/g, '$&\n  '),
])('%j is decoded', (text) => expect(decodeToken(prefix, text)).toEqual(document));

test.each(['', token.slice(1), token.slice(0, -3)])('%j is not a token', (text) =>
  expect(decodeToken(prefix, text)).toBeUndefined(),
);
