import { expect, test } from 'vitest';
import { decodeText, withLineFeeds } from './text.ts';

const text = 'name: Café ☁ 🌩\r\nsize: 2\r';
const little = (value: string) => Buffer.from(value, 'utf16le');

test.each([
  ['UTF-8', Buffer.from(text)],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`)],
  ['UTF-16LE', little(text)],
  ['UTF-16LE with a mark', little(`\ufeff${text}`)],
  ['UTF-16BE', little(text).swap16()],
  ['UTF-16BE with a mark', little(`\ufeff${text}`).swap16()],
  ['a view of a larger buffer', new Uint8Array(Buffer.from(`..${text}`)).subarray(2)],
])('%s is decoded, and its line ends are kept', (_, bytes) => {
  expect(decodeText(bytes, 'a.yaml')).toBe(text);
});

test('line ends become line feeds on request', () => {
  const bytes = Buffer.from('a\r\nb\rc\r\r\nd\r\re\n');
  expect(decodeText(bytes, 'a.yaml', { lineEnds: 'lf' })).toBe('a\nb\nc\nd\n\ne\n');
  expect(withLineFeeds('a\u0085b\u2028c\u2029')).toBe('a\nb\nc\n');
  expect(withLineFeeds('a\u2028b\nc')).toBe('a\u2028b\nc');
});

test('short texts and a replacement character that the user wrote are kept', () => {
  for (const one of ['', 'a', '\ufffd']) expect(decodeText(Buffer.from(one), 'a')).toBe(one);
});

test.each([
  [Buffer.from('a\nb\nCafé\n', 'latin1'), 'a.yaml is not UTF-8 (line 3); it may be Windows-1252'],
  [Buffer.concat([Buffer.from('é\n'), Buffer.from([0xc3])]), 'a.yaml is not UTF-8 (line 2)'],
  [Buffer.from('fffe000061000000', 'hex'), 'a.yaml is UTF-32'],
  [Buffer.from('00000061', 'hex'), 'a.yaml is UTF-32'],
  [little('\ufeffab').subarray(0, 5), 'is not valid UTF-16'],
  [little('\ufeffa\ud800b'), 'is not valid UTF-16'],
  [Buffer.from('ab\0c'), 'a.yaml contains NUL bytes'],
  [Buffer.alloc(8), 'a.yaml contains NUL bytes'],
])('undecodable input is refused with the cause (%#)', (bytes, message) => {
  expect(() => decodeText(bytes, 'a.yaml')).toThrow(
    expect.objectContaining({ kind: 'invalid', message: expect.stringContaining(message) }),
  );
});
