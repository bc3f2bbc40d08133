import { expect, test } from 'vitest';
import { renderBytes } from '../amounts.ts';
import { declareSettings, examineSettings } from '../settings.ts';
import { withCode } from '../testing/failures.ts';
import { parseRate, parseSize, parseSpan, parseSpanIn } from './quantities.ts';

const mib = 2 ** 20;
const seconds = (text: string) => parseSpanIn('seconds', text, { min: 0, max: 31_622_400 });

test.each([
  [parseSize, ['1.2TiB', '1.2 T'], 1_319_413_953_331],
  [parseSize, ['0.1 GB', '0.1gb'], 107_374_182],
  [parseSize, [renderBytes(1_229)], 1_229],
  [parseSize, ['0.0001K'], 1],
  [parseRate, ['100MiB', '100M', '100 MB/s', '100MBps', '100Mi', '104857600'], 100 * mib],
  [parseRate, ['100Mb/s', '100Mbps', '100 mbps', '100Mbit/s', '100mbit', '0.1Gb/s'], 12_500_000],
  [parseRate, ['1Mibit/s'], mib / 8],
  [parseRate, ['800bps', '100B/s'], 100],
  [parseRate, ['1Pb/s', '1Pbps'], 1e15 / 8],
  [parseSpan, ['1.1h', '66 minutes', '1h 6m'], 3_960_000],
  [seconds, ['7d', '1w', '7 days', '604800'], 604_800],
])('%# reads %o', (parse, texts, expected) => {
  expect(texts.map((text) => parse(text))).toEqual(texts.map(() => expected));
});

test.each([
  [parseSize, '10Gbit', 'not bits'],
  [parseSize, '1,5GB', 'a comma'],
  [parseSize, '1.5', 'expected a size'],
  [parseRate, '100mb/s', 'write 100Mbit/s or 100MiB/s'],
  [parseRate, '100Mb', 'bits or bytes'],
  [parseRate, '100MiB/h', 'expected a rate'],
  [parseSpan, '6M', 'expected a duration'],
  [seconds, '500ms', 'whole seconds'],
  [seconds, '400d', 'to 366d'],
])('%# refuses with the cause', (parse, text, cause) => {
  expect(() => parse(text)).toThrow(withCode('bad-input', cause));
});

test('a rate with which 0.7 started keeps its value, and gets a warning', () => {
  const limits = { type: 'integer', default: 0, min: 0, max: 2 ** 40, about: '' } as const;
  const sections = { a: declareSettings({ copyBytesPerSecond: limits }) };
  const read = (copyBytesPerSecond: string) => {
    const { settings, doubts } = examineSettings(sections, { a: { copyBytesPerSecond } });
    return [settings.a.copyBytesPerSecond, doubts.length];
  };
  expect(['100Mb', '5.000K', '100Mbit/s', '1.2M'].map(read)).toEqual([
    [100 * mib, 1],
    [5_120, 1],
    [12_500_000, 0],
    [1_258_291, 0],
  ]);
});
