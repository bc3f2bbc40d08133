import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { mask, maskerOf } from './mask.ts';
import { metered } from './meter.ts';
import { textOf } from './value.ts';
import { Numeral, type Value } from './value-types.ts';

const masked = (secrets: readonly string[], value: Value, masksCredentials = false) =>
  maskerOf({ secrets, masksCredentials })(value);

test('no secret is left in a text, however secrets overlap', () => {
  const text = (minLength: number) =>
    fc.string({ unit: fc.constantFrom('a', 'b', 'c'), minLength, maxLength: 40, size: 'max' });
  fc.assert(
    fc.property(fc.array(text(3), { minLength: 1 }), fc.array(text(0)), (secrets, between) => {
      const whole = secrets.map((secret, at) => `${between[at] ?? ''}${secret}`).join('');
      const shown = textOf(masked(secrets, `<${whole}>`));
      expect(secrets.filter((secret) => shown.includes(secret))).toEqual([]);
      expect(shown).toMatch(/^<.*\*>$/);
    }),
  );
});

test('other text, short secrets and short keys are not masked', () => {
  const value = {
    admin_user: 'the admin',
    on: [true, null, 12, 'ab'],
    port: 4711,
    'x-long-secret': 1,
  };
  expect(masked(['admin', 'ab', '4711', 'long-secret'], value)).toEqual({
    admin_user: `the ${mask}`,
    on: [true, null, 12, 'ab'],
    port: mask,
    [`x-${mask}`]: 1,
  });
  const large = '123456789012345678901234567890';
  expect(masked([large], [new Numeral(large), new Numeral('2.0')])).toEqual([
    mask,
    new Numeral('2.0'),
  ]);
});

test('a secret is masked in JSON, in a URL and when truncated', () => {
  const texts = [
    '"p\\"a s/\\u00e9!"',
    '"p\\"a s/é!"',
    ':p%22a%20s%2F%C3%A9%21@',
    '=p%22a+s/%C3%A9%21',
  ];
  expect(masked(['p"a s/é!'], texts)).toEqual([`"${mask}"`, `"${mask}"`, `:${mask}@`, `=${mask}`]);
  const key = '0123456789abcdefghijklmnopqrstuvwxyzABCD';
  expect(masked([key], `bad key ${key.slice(0, 32)}...`)).toBe(`bad key ${mask}...`);
});

test('credentials are masked by their format, even if they contain a secret', () => {
  const id = '01234567-89ab-4def-8123-456789abcdef';
  const urls = [`/signals/signal.${id}.${id}.pro-of_1`, '/o?temp_url_sig=0a1b&temp_url_expires=9'];
  expect(masked(['4def'], urls, true)).toEqual([
    `/signals/${mask}`,
    `/o?temp_url_sig=${mask}&temp_url_expires=9`,
  ]);
  expect(masked([], urls)).toEqual(urls);
});

test('ten times the secrets in ten times the text cost ten times as much', () => {
  const cost = (count: number) => {
    // The worst case: secrets of every length, whose prefix matches at every position.
    const secrets = Array.from({ length: count }, (_, at) => `${'a'.repeat(3 + (at % 20))}${at}`);
    let values = 0;
    const spend = (more: number) => {
      values += more;
    };
    const text = 'a'.repeat(10 * count);
    const meter = { spend, requireThread: () => undefined, isStored: false };
    expect(
      metered(meter, () => masked(secrets, text.replaceAll('a'.repeat(15), '$&-'))),
    ).toBeTypeOf('string');
    return values;
  };
  expect(cost(3_000) / cost(300)).toBeLessThan(12);
});
