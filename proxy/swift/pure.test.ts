/** The parts of the dialect that need no server. */

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { codePoint } from '#common/testing/code-points';
import { withCode } from '#common/testing/failures';
import { cleanAcl } from './access/container-acl.ts';
import { negotiateType } from './containers/listing.ts';
import { parseRange } from './objects/range.ts';
import { parseManifest } from './objects/slo-manifest.ts';
import { parsePath, parseQuery } from './swift-path.ts';
import {
  decodePercent,
  encodePercent,
  fromHeader,
  isoTime,
  jsonText,
  timestamp,
  titleCase,
  toHeader,
} from './text.ts';

describe('text', () => {
  test('percent-encoding round-trips', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'grapheme' }), (text) => {
        const clean = text.toWellFormed().replaceAll('\0', '');
        expect(decodePercent(encodePercent(clean))).toBe(clean);
        expect(fromHeader(toHeader(clean))).toBe(clean);
      }),
      { seed: 1 },
    );
  });

  test('invalid escapes are literal, and invalid UTF-8 is rejected', () => {
    expect(decodePercent('100%')).toBe('100%');
    expect(decodePercent('%zz%4')).toBe('%zz%4');
    expect(decodePercent('%25%34')).toBe('%4');
    for (const bad of ['%ff', '%c3', '%00', '\0', '%ed%a0%80'])
      expect(decodePercent(bad)).toBeUndefined();
    expect(fromHeader('\xff')).toBeUndefined();
  });

  test('times and names as Swift writes them', () => {
    expect(timestamp(1_700_000_000_123_456)).toBe('1700000000.12345');
    expect(isoTime(1_700_000_000_123_456)).toBe('2023-11-14T22:13:20.123450');
    expect(titleCase('x-object-meta-ab-c')).toBe('X-Object-Meta-Ab-C');
  });

  test('JSON in ASCII parses to the same', () => {
    fc.assert(
      fc.property(fc.string({ unit: codePoint }), (text) => {
        const json = jsonText(text);
        expect(JSON.parse(json)).toBe(text);
        expect(json).toMatch(/^[ -~]*$/);
      }),
      { seed: 2 },
    );
  });
});

describe('addresses', () => {
  test('paths split into account, container and object without normalization', () => {
    const path = (url: string) => {
      const parsed = parsePath(url);
      return parsed.is === 'path' ? parsed.path : parsed.is;
    };
    expect(path('/v1/a')).toEqual({ account: 'a' });
    expect(path('/v1.0/a/')).toEqual({ account: 'a' });
    expect(path('/v1/a/c/')).toEqual({ account: 'a', container: 'c' });
    expect(path('/v1/a/c//../o')).toEqual({ account: 'a', container: 'c', object: '/../o' });
    expect(path('/v1/a//o')).toBe('malformed');
    expect(path('/v1//c')).toBe('malformed');
    expect(path('/v3/a')).toBe('other');
    expect(path('/v1/a/%ff')).toBe('undecodable');
  });

  test('queries keep the first of each name', () => {
    expect(parseQuery('a=1&a=2&b&c=x+y%2B')).toEqual(
      new Map([
        ['a', '1'],
        ['b', ''],
        ['c', 'x y+'],
      ]),
    );
    expect(parseQuery('a=%ff')).toBeUndefined();
  });
});

describe('ranges', () => {
  test("are clamped to the object's size", () => {
    expect(parseRange('bytes=0-4', 10)).toEqual([{ first: 0, last: 4 }]);
    expect(parseRange('bytes=5-', 10)).toEqual([{ first: 5, last: 9 }]);
    expect(parseRange('bytes=-3', 10)).toEqual([{ first: 7, last: 9 }]);
    expect(parseRange('bytes=-30', 10)).toEqual([{ first: 0, last: 9 }]);
    expect(parseRange('bytes=10-', 10)).toEqual([]);
    expect(parseRange('bytes=-0', 10)).toEqual([]);
    expect(parseRange('bytes=0-0', 0)).toEqual([]);
    for (const ignored of ['bytes=', 'bytes=4-2', 'bytes=x', 'items=0-1', 'bytes=-', 'bytes=1-2,x'])
      expect(parseRange(ignored, 10)).toBeUndefined();
  });

  test('may contain whitespace and very large numbers', () => {
    expect(parseRange('BYTES = 0 - 4, 6 -', 10)).toEqual([
      { first: 0, last: 4 },
      { first: 6, last: 9 },
    ]);
    for (const largest of ['9223372036854775807', '18446744073709551615']) {
      expect(parseRange(`bytes=5-${largest}`, 10)).toEqual([{ first: 5, last: 9 }]);
      expect(parseRange(`bytes=-${largest}`, 10)).toEqual([{ first: 0, last: 9 }]);
      expect(parseRange(`bytes=${largest}-`, 10)).toEqual([]);
    }
  });

  test('are rejected if too many overlap', () => {
    expect(parseRange('bytes=0-9,0-9,0-9,0-9', 10)).toEqual([]);
    expect(parseRange('bytes=0-1,4-5', 10)).toHaveLength(2);
  });

  test('always lie within the body', () => {
    fc.assert(
      fc.property(fc.nat(1000), fc.string(), (length, text) => {
        for (const { first, last } of parseRange(`bytes=${text}`, length) ?? [])
          expect(first >= 0 && first <= last && last < length).toBe(true);
      }),
      { seed: 3 },
    );
  });
});

describe('content negotiation and ACLs', () => {
  test('Accept selects the best offered type', () => {
    const offers = ['text/plain', 'application/json', 'text/xml'] as const;
    expect(negotiateType('*/*', offers)).toBe('text/plain');
    expect(negotiateType('application/json', offers)).toBe('application/json');
    expect(negotiateType('text/plain;q=0.5, application/*;q=0.9', offers)).toBe('application/json');
    expect(negotiateType('image/png', offers)).toBeUndefined();
    expect(negotiateType('application/json;q=0', offers)).toBeUndefined();
  });

  test('ACLs are normalized', () => {
    expect(cleanAcl('x-container-read', ' .referrer : * , a:b ,, .rlistings')).toBe(
      '.r:*,a:b,.rlistings',
    );
    expect(cleanAcl('x-container-read', '.r:-*.bad.org')).toBe('.r:-.bad.org');
    expect(() => cleanAcl('x-container-write', '.r:*')).toThrow(
      withCode('bad-request', /not allowed/),
    );
    expect(() => cleanAcl('x-container-read', '.r:')).toThrow(withCode('bad-request', /No host/));
  });
});

test.each([
  ['lists', `[${'[],'.repeat(30_000)}0]`, 'too-large'],
  ['numbers', `[${'0,'.repeat(60_000)}0]`, 'too-large'],
  ['inline data that is not base64', `[{"data":"${'A'.repeat(8_000_001)}"}]`, 'bad-request'],
  ['commas in a text', `[{"path":"\\"${','.repeat(60_000)}"}]`, 'bad-request'],
])('a manifest of many %s is refused', (_, manifest, code) => {
  expect(() => parseManifest(Buffer.from(manifest), 'c/o')).toThrow(withCode(code));
});
