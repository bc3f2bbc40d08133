import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { codePoint } from '#common/testing/code-points';
import { S3Failure } from '../reply/s3-failure.ts';
import { parseXml } from './parse.ts';
import { group, repeated, text, type XmlSchema } from './schema.ts';
import { element, escapeXml, s3Document } from './write.ts';

const shape = group({ K: repeated(text), Empty: text });
const bounds: XmlSchema = { root: 'Root', tagsMax: 200, shape };
const parse = (text: string) => parseXml(Buffer.from(text), bounds);

test('text, children and namespaces', () => {
  const root = parse('<a:Root xmlns:a="x"><K> one </K><K>two</K><Empty/></a:Root>');
  expect(root.children('K').map((node) => node.text)).toEqual([' one ', 'two']);
  expect([root.childText('Empty'), root.childText('Missing')]).toEqual(['', undefined]);
  for (const name of ['constructor', 'toString', '__proto__'])
    expect(root.childText(name)).toBeUndefined();
});

test('a CDATA section is literal text', () => {
  const root = parse('<Root><K>a<![CDATA[<!--<K>&amp;]]>b</K></Root>');
  expect(root.childText('K')).toBe('a<!--<K>&amp;b');
});

test.each([
  ['nothing', ''],
  ['an unclosed CDATA section', '<Root><K><![CDATA[a</K></Root>'],
  ['no XML', 'hello'],
  ['an open element', '<Root>'],
  ['crossed elements', '<Root><a></Root></a>'],
  ['an unknown child of another root', '<Other><Wrong/></Other>'],
  ['two roots', '<Root/><Root><K>a</K></Root>'],
  ['text behind the root', '<Root/>a'],
  ['text before the root', 'a<Root/>'],
  ['a document type', '<!DOCTYPE Root [<!ENTITY a "b">]><Root>&a;</Root>'],
  ['an outside entity', '<!DOCTYPE Root SYSTEM "file:///etc/passwd"><Root/>'],
  ['an unknown entity', '<Root><K>&nbsp;</K></Root>'],
  ['a bare ampersand', '<Root><K>a & b</K></Root>'],
  ['a character that is none', '<Root><K>&#x110000;</K></Root>'],
  ['half a character', '<Root><K>&#xd800;</K></Root>'],
  ['too much of it', `<Root>${'<a/>'.repeat(200)}</Root>`],
  ['too much depth', `<Root>${'<a>'.repeat(40)}${'</a>'.repeat(40)}</Root>`],
])('%s is malformed', (_, text) => {
  expect(() => parse(text)).toThrow(S3Failure);
});

test.each([
  ['little end first, with its mark', '\ufeff', false],
  ['big end first, with its mark', '\ufeff', true],
  ['little end first, without a mark', '', false],
  ['big end first, without a mark', '', true],
])('UTF-16 is read: %s', (_, mark, isSwapped) => {
  const declaration = '<?xml version="1.0" encoding="UTF-16"?>';
  const bytes = Buffer.from(`${mark}${declaration}<Root><K>Grün \u{1f600}</K></Root>`, 'utf16le');
  const document = isSwapped ? bytes.swap16() : bytes;
  expect(parseXml(document, bounds).childText('K')).toBe('Grün \u{1f600}');
});

test('a truncated UTF-16 character is malformed', () => {
  const bytes = Buffer.from('\ufeff<Root><K>x</K></Root>', 'utf16le');
  expect(() => parseXml(bytes.subarray(0, -1), bounds)).toThrow(S3Failure);
});

test('bytes that are not UTF-8 are malformed', () => {
  const bytes = Buffer.from('<Root><K>\xff\xfe</K></Root>', 'latin1');
  expect(() => parseXml(bytes, bounds)).toThrow(S3Failure);
});

describe('rendered XML', () => {
  test('round-trips valid text, and uses references for forbidden characters', () => {
    fc.assert(
      fc.property(fc.string({ unit: codePoint, maxLength: 30 }), (text) => {
        const document = s3Document('Root', element('K', text));
        expect(parse(document).childText('K')).toBe(text);
      }),
      { numRuns: 1000, seed: 21 },
    );
  });

  test('never contains unescaped markup', () => {
    expect(escapeXml('<a b="c">&\'\u0000\r')).toBe(
      '&lt;a b=&quot;c&quot;&gt;&amp;&apos;&#x0;&#xd;',
    );
    expect(escapeXml('plain \u{1f600}')).toBe('plain \u{1f600}');
  });
});

test('random input is parsed or rejected', () => {
  const piece = fc.oneof(
    fc.string({ maxLength: 8 }),
    fc.constantFrom(
      '<Root>',
      '</Root>',
      '<K>',
      '</K>',
      '&amp;',
      '&',
      '<!--',
      '-->',
      '<?',
      '<![CDATA[',
      ']]>',
    ),
  );
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 15 }), (pieces) => {
      try {
        parse(`<Root>${pieces.join('')}</Root>`).childText('K');
      } catch (error) {
        expect(error).toBeInstanceOf(S3Failure);
      }
    }),
    { numRuns: 2000, seed: 22 },
  );
});
