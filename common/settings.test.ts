import { expect, test } from 'vitest';
import { formatExactBytes, formatExactDuration, parseBytes, parseDuration } from './amounts.ts';
import { lenient, listOf, matching, words } from './setting-parsers.ts';
import { declareSettings, defaultsOf, examineSettings, parseSettings } from './settings.ts';
import { renderSettingsReference } from './settings-reference.ts';
import { withCode } from './testing/failures.ts';

const rooms = {
  storage: declareSettings({
    reserveBytes: { type: 'integer', default: 10, min: 0, max: 100, about: 'Kept free.' },
    verify: { type: 'switch', default: true, about: 'Check.' },
  }),
  proxy: declareSettings({
    mode: { type: 'choice', default: 'fast', choices: ['fast', 'slow'], about: 'How.' },
    region: {
      type: 'text',
      default: 'one',
      parse: matching(/^[a-z]+$/, 'letters'),
      about: 'Where.',
    },
    share: { type: 'number', default: 0.5, min: 0, max: 1, about: 'How much.' },
  }),
};

test('omitted settings get their defaults, and the values are frozen', () => {
  const settings = parseSettings(rooms, { proxy: { mode: 'slow' } });
  expect(settings).toEqual({
    storage: { reserveBytes: 10, verify: true },
    proxy: { mode: 'slow', region: 'one', share: 0.5 },
  });
  expect(Object.isFrozen(settings.proxy)).toBe(true);
  expect(defaultsOf(rooms.storage)).toEqual({ reserveBytes: 10, verify: true });
});

test('all errors are reported together, with suggestions', () => {
  const document = {
    storage: { reserveByte: 1, reserveBytes: 1.5, verify: 'ja' },
    proxi: {},
    proxy: { share: 2, mode: 'x', region: 'A' },
  };
  expect(() => parseSettings(rooms, document)).toThrow(
    withCode(
      'bad-settings',
      /proxi: .*\(did you mean proxy\?\)[\s\S]*reserveByte: .*\(did you mean reserveBytes\?\)[\s\S]*reserveBytes: expected a whole number from 0 to 100, or a size such as .*, got 1.5[\s\S]*verify: expected true or false[\s\S]*mode: expected one of fast, slow[\s\S]*region: expected letters[\s\S]*share: expected a number from 0 to 1/,
    ),
  );
  expect(() => parseSettings(rooms, [])).toThrow(withCode('bad-settings', /expected a section/));
});

test('the reference lists the settings that have an occasion', () => {
  const page = renderSettingsReference(rooms, { Disks: { 'storage.reserveBytes': 'when full' } });
  expect(page).toContain('| `storage.reserveBytes` | `10` | when full | Kept free. | 0 … 100 |');
  expect(page.match(/^\| `/gm)).toHaveLength(1);
});

test('amounts are formatted in the syntax that the parser accepts', () => {
  for (const value of [0, 1, 1023, 1024, 1536, 5_368_709_122, 2 ** 30, 3 * 2 ** 40, 2 ** 50])
    expect(parseBytes(formatExactBytes(value)), formatExactBytes(value)).toBe(value);
  for (const value of [1, 999, 1_000, 90_000, 5_400_000, 86_400_000, 31 * 86_400_000])
    expect(parseDuration(formatExactDuration(value)), formatExactDuration(value)).toBe(value);
  expect([formatExactBytes(2 ** 28), formatExactDuration(90_000)]).toEqual(['256MiB', '90s']);
});

test('amounts are read as Kubernetes and Go write them', () => {
  expect(['1Gi', '1.5 Mi', '512B', '5i'].map(parseBytes)).toEqual([
    2 ** 30,
    1.5 * 2 ** 20,
    512,
    undefined,
  ]);
  expect(['30m', '1h30m', ' 2 min '].map(parseDuration)).toEqual([1_800_000, 5_400_000, 120_000]);
  for (const text of ['', '30', '1h30', 'm', '1mh']) expect(parseDuration(text)).toBeUndefined();
});

test('a dotted name is a setting in its section, and may be given only once', () => {
  const document = { 'storage.verify': false, storage: { reserveBytes: 3 }, 'proxy.mode': 'slow' };
  expect(parseSettings(rooms, document)).toMatchObject({
    storage: { verify: false, reserveBytes: 3 },
    proxy: { mode: 'slow' },
  });
  expect(() => parseSettings(rooms, { ...document, 'storage.reserveBytes': 4 })).toThrow(
    withCode('bad-settings', 'twice'),
  );
  expect(() => parseSettings(rooms, { 'storage.verfy': true })).toThrow(
    withCode('bad-settings', 'did you mean verify?'),
  );
});

test('the error of a parser shows an example', () => {
  const range = {
    type: 'text',
    default: '10.0.0.0/8',
    parse: matching(/^[\d./]+$/, 'a range'),
  } as const;
  const network = declareSettings({ range: { ...range, example: '10.0.0.0/8', about: 'Where.' } });
  expect(() => parseSettings({ network }, { network: { range: 'x' } })).toThrow(
    withCode('bad-settings', 'network.range: expected a range (example: 10.0.0.0/8)'),
  );
  expect(
    renderSettingsReference({ network }, { Networks: { 'network.range': 'first' } }),
  ).toContain('| text like `10.0.0.0/8` |');
});

test('booleans accept the words of YAML 1.1', () => {
  const room = declareSettings({ tls: { type: 'switch', default: false, about: 'x' } });
  const parse = (tls: unknown) => parseSettings({ room }, { room: { tls } }).room.tls;
  expect(['yes', 'On', true].map(parse)).toEqual([true, true, true]);
  expect(['no', 'OFF', false].map(parse)).toEqual([false, false, false]);
  for (const wrong of ['ja', 'true ', '', 1])
    expect(() => parse(wrong)).toThrow(withCode('bad-settings', 'true or false'));
});

test('sizes, durations and lists accept their usual notations', () => {
  const any = { type: 'integer', default: 0, min: 0, max: 2 ** 40, about: 'x' } as const;
  const ports = { type: 'text', default: '', parse: words, about: 'x' } as const;
  const room = declareSettings({
    copyBytesPerSecond: any,
    graceMs: any,
    idleMsMax: any,
    count: any,
    ports,
    hosts: ports,
    names: ports,
  });
  const parse = (values: object) => parseSettings({ room }, { room: values }).room;
  expect(
    parse({
      copyBytesPerSecond: '50MiB',
      graceMs: '2d',
      idleMsMax: '1.5 min',
      ports: 5432,
      hosts: 'a.org, b.org',
      names: ['a', 'b'],
    }),
  ).toMatchObject({
    copyBytesPerSecond: 50 * 2 ** 20,
    graceMs: 172_800_000,
    idleMsMax: 90_000,
    ports: ['5432'],
    hosts: ['a.org', 'b.org'],
    names: ['a', 'b'],
  });
  for (const wrong of [{ count: '5s' }, { graceMs: '5MiB' }, { graceMs: '5' }, { ports: [{}] }])
    expect(() => parse(wrong)).toThrow(withCode('bad-settings', 'expected'));
});

test('a mistake with which a release started is a doubt, and its entry is left out', () => {
  const room = declareSettings({
    ports: {
      type: 'text',
      default: '',
      parse: listOf(lenient(matching(/^\d+$/, 'a port'))),
      about: 'x',
    },
    idleMs: { type: 'integer', default: 0, min: 0, max: 1e6, about: 'x' },
  });
  expect(examineSettings({ room }, { room: { ports: '80, web, 443', idleMs: '5.000s' } })).toEqual({
    settings: { room: { ports: ['80', '443'], idleMs: 5000 } },
    written: { room: { ports: '80, web, 443', idleMs: 5000 } },
    doubts: ['room.ports: entry 2: expected a port', expect.stringMatching(/^room.idleMs: 5.000/)],
  });
});
