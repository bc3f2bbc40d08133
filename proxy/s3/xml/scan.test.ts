/** Fuzzes the scanner: against a library for its results, and against caps for its cost. */
import { getHeapStatistics } from 'node:v8';
import * as fc from 'fast-check';
import { XMLValidator } from 'fast-xml-parser';
import { expect, test } from 'vitest';
import { codePoint } from '#common/testing/code-points';
import { S3Failure } from '../reply/s3-failure.ts';
import { scanXml } from './scan.ts';
import type { XmlElement } from './schema.ts';
import { escapeXml } from './write.ts';

const tagsMax = 200;

function outcomeOf(bytes: Buffer): XmlElement | S3Failure {
  try {
    return scanXml(bytes, tagsMax);
  } catch (error) {
    if (error instanceof S3Failure) return error;
    throw error;
  }
}

const references = (base: number, mark: string) => (text: string) =>
  [...text].map((each) => `&#${mark}${each.codePointAt(0)?.toString(base)};`).join('');
const spellings = [escapeXml, references(10, ''), references(16, 'x')];

interface Written {
  readonly xml: string;
  readonly element: XmlElement;
}

const written = (depth: number): fc.Arbitrary<Written> =>
  fc
    .record({
      name: fc.constantFrom('K', 'Key', 'a-b.c', 'Grün'),
      prefix: fc.constantFrom('', 's3:'),
      attributes: fc.subarray(['type', 'xmlns', 'xsi:type']),
      value: fc.constantFrom('=""', " = '\">'", '="a/>"'),
      text: fc.string({ unit: codePoint, maxLength: 8 }),
      spell: fc.constantFrom(...spellings),
      ignored: fc.constantFrom('', '<!-- <K> & -->', '<?a b?>', '<![CDATA[]]>'),
      space: fc.constantFrom('', ' ', '\r\n\t'),
      children:
        depth === 0 ? fc.constant<Written[]>([]) : fc.array(written(depth - 1), { maxLength: 3 }),
    })
    .map(({ name, prefix, attributes, value, text, spell, ignored, space, children }) => {
      const start = prefix + name + attributes.map((each) => ` ${each}${value}`).join('') + space;
      const inner = spell(text) + ignored + children.map(({ xml }) => xml).join('');
      const elements = children.map(({ element }) => element);
      return {
        xml: inner === '' ? `<${start}/>` : `<${start}>${inner}</${prefix}${name}${space}>`,
        element: { name, attributes: attributes.filter((each) => each === 'type'), text, elements },
      };
    });

test('each spelling of a random document is read as it was written', () => {
  fc.assert(
    fc.property(written(2), ({ xml, element }) => {
      expect(outcomeOf(Buffer.from(xml))).toEqual(element);
    }),
    { numRuns: 200, seed: 23 },
  );
});

test('a damaged document is accepted only if a library finds it well-formed', () => {
  const damage = fc.constantFrom('', '<', '>', '/', '&', '"', '=', ' ', '<K>', '</K>');
  const plain = Buffer.from('<a x="1"><b>c&amp;&#65;</b><d y="2" z="3"/><b>e</b></a>');
  fc.assert(
    fc.property(fc.nat(plain.length), fc.nat(3), damage, (at, removed, added) => {
      const xml = plain.toString('utf8', 0, at) + added + plain.toString('utf8', at + removed);
      if (!(outcomeOf(Buffer.from(xml)) instanceof S3Failure))
        expect([xml, XMLValidator.validate(xml)]).toEqual([xml, true]);
    }),
    { numRuns: 1000, seed: 24 },
  );
});

test('line ends become line feeds, but a reference keeps its carriage return', () => {
  expect(outcomeOf(Buffer.from('<a>1\r\n2\r3&#13;<![CDATA[\r\n]]></a>'))).toMatchObject({
    text: '1\n2\n3\r\n',
  });
});

/** Each part of a document that can be repeated, as what precedes, is repeated and follows. */
const repeatable: readonly (readonly [string, string, string])[] = [
  ['<a', ' bN=""', '/>'],
  ['<a>', '<b cN="" d=""/>', '</a>'],
  ['<a b="', 'c', '"/>'],
  ['<a', 'a', '/>'],
  ['<a', ' ', '/>'],
  ['<a><!--', '-', '></a>'],
  ['<a><![CDATA[', ']', '></a>'],
  ...['x', '€', ' ', '\r', '&quot;', '&#x10ffff;', '&', '<', '<b>', '<b/>', '</b>']
    .concat(['x<!---->', 'x<?a?>', '<![CDATA[x]]>', '<!--', '<!DOCTYPE a>'])
    .map((piece) => ['<a>', piece, '</a>'] as const),
];

function repeatedTo(bytes: number, [before, piece, after]: (typeof repeatable)[number]): Buffer {
  const count = Math.ceil(bytes / Buffer.byteLength(piece));
  const middle = piece.includes('N')
    ? Array.from({ length: count }, (_, at) => piece.replace('N', String(at))).join('')
    : piece.repeat(count);
  return Buffer.from(before + middle + after);
}

/** Counts the bytes that the scanner reads, searches or decodes. */
function stepsOf(bytes: Buffer): number {
  let steps = 0;
  const indexOf = (word: string | number, start: number) => {
    const found = bytes.indexOf(word, start);
    steps += (found < 0 ? bytes.length : found) - start + 1;
    return found;
  };
  const decode = (encoding: BufferEncoding, start: number, end: number) => {
    steps += end - start + 1;
    return bytes.toString(encoding, start, end);
  };
  const get = (_: Buffer, key: string | symbol) => {
    if (key === 'indexOf') return indexOf;
    if (key === 'toString') return decode;
    steps += 1;
    return Reflect.get(bytes, key);
  };
  outcomeOf(new Proxy(bytes, { get, set: (_, key, value) => Reflect.set(bytes, key, value) }));
  return steps;
}

test('no mixture of repeated parts takes more than a few steps for each byte', () => {
  const parts = fc.array(fc.constantFrom(...repeatable), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(parts, (chosen) => {
      const bytes = Buffer.concat(chosen.map((part) => repeatedTo(1024, part)));
      expect(stepsOf(bytes)).toBeLessThan(8 * bytes.length);
    }),
    { numRuns: 60, seed: 25, examples: repeatable.map((part) => [[part]]) },
  );
});

test.each(repeatable)('%s%s…%s allocates no more than twice its size', (...part) => {
  const allocatedFor = (bytes: Buffer) => {
    const before = getHeapStatistics().total_allocated_bytes;
    outcomeOf(bytes);
    return getHeapStatistics().total_allocated_bytes - before;
  };
  const bytes = repeatedTo(512 * 1024, part);
  expect(allocatedFor(bytes)).toBeLessThan(2 * bytes.length + 1024 * 1024);
});
