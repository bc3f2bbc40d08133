import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { VirtualClock } from '#common/clock';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { logsCommand } from '../commands/logs.ts';
import { echoLog } from './echo-log.ts';
import { type LogFilter, matchesFilter, parseEntry, renderEntry } from './log-entries.ts';
import { LogReader } from './log-reader.ts';

function logWith(rotated: string, current: string) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-logs-'));
  const path = join(folder, 'a.log');
  fs.writeFileSync(`${path}.1`, rotated);
  fs.writeFileSync(path, current);
  const reader = new LogReader(path, `${path}.1`);
  onTestFinished(() => {
    reader.close();
    fs.rmSync(folder, { recursive: true });
  });
  return { path, reader };
}

test.each([0, 1, 2, 3, 4, 9])('the last %i matching lines reach into the rotated file', (count) => {
  const lines = ['ä1', `ä${'ö'.repeat(100_000)}`, 'b', 'ä3', 'ä4', 'b'];
  const text = (from: number, to: number) => `${lines.slice(from, to).join('\n')}\n`;
  const { reader } = logWith(text(0, 3), `${text(3, 6)}ä unfinished`);
  const matches = (line: string) => line.startsWith('ä');
  reader.seekLast(count, matches);
  const wanted = count === 0 ? [] : lines.filter(matches).slice(-count);
  expect([...reader.read()].filter(matches)).toEqual(wanted);
});

test('following loses no line to a rotation, a late writer or a truncation', () => {
  const { path, reader } = logWith('1\n', '2\n3');
  expect([...reader.read()]).toEqual(['1', '2']);
  fs.appendFileSync(path, '3\n');
  fs.renameSync(path, `${path}.1`);
  expect([...reader.read()]).toEqual(['33']);
  fs.writeFileSync(path, '444\n');
  expect([...reader.read()]).toEqual(['444']);
  fs.appendFileSync(`${path}.1`, 'late\n');
  fs.writeFileSync(path, '5\n');
  expect([...reader.read()]).toEqual(['late', '5']);
});

const time = '2026-01-31T12:00:00.000Z';
const entry = { level: 40, time, room: 'storage', device: 'd2', msg: 'Slow' };

test.each<[LogFilter, boolean]>([
  [{ level: 'warn', component: 'storage', device: 'd2', grep: 'slow' }, true],
  [{ since: Date.parse(time), until: Date.parse(time) }, true],
  [{ level: 'error' }, false],
  [{ component: 's3' }, false],
  [{ device: 'd' }, false],
  [{ since: Date.parse(time) + 1 }, false],
  [{ until: Date.parse(time) - 1 }, false],
])('the filter %j matches: %s', (filter, matches) => {
  expect(matchesFilter(entry, filter)).toBe(matches);
});

test("a tenant's text stays on its line, and cannot act on the terminal", () => {
  const hostile = '\u001b[2J\u009b\u202e\r\nforged';
  const line = JSON.stringify({ ...entry, msg: hostile, [hostile]: { hostile }, name: hostile });
  for (const text of [line, line.slice(0, -9), hostile])
    expect(renderEntry(parseEntry(text))).toMatch(/^[ -~]+$/);
  const err = { message: 'no space', stack: 'at …' };
  expect(renderEntry({ ...entry, err })).toBe(
    `${time} warn  storage    Slow  device=d2  err="no space"`,
  );
});

test('`logs refusals` names a wrong folder, and reads the file of release 0.6', async () => {
  const data = fs.mkdtempSync(join(tmpdir(), 'pileus-refusals-'));
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    fs.rmSync(data, { recursive: true });
  });
  const words = ['refusals', '--json', '-n', '1', '--data', data];
  const run = () => logsCommand().parseAsync(words, { from: 'user' });
  await expect(run()).rejects.toThrow(withCode('no-log'));
  const lines = ['A', 'B'].map((id) => `${JSON.stringify({ ...entry, request_id: id })}\n`);
  fs.mkdirSync(join(data, 'log'));
  fs.writeFileSync(join(data, 'log', 'refusals.log'), lines.join(''));
  await run();
  expect(write.mock.calls.map(([text]) => JSON.parse(String(text)).request_id)).toEqual(['B']);
});

test('only new warnings and errors are copied to the output of a container', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-echo-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const [log, output, clock] = [join(folder, 'log'), join(folder, 'output'), new VirtualClock()];
  const write = (level: number, msg: string) =>
    fs.appendFileSync(log, `${JSON.stringify({ level, time: '2026-01-01T00:00:00Z', msg })}\n`);
  write(50, 'before');
  const descriptor = fs.openSync(output, 'w');
  onTestFinished(() => fs.closeSync(descriptor));
  echoLog(log, descriptor, clock);
  write(30, 'ordinary');
  write(40, 'slow disk');
  await clock.advance(1000);
  await until(() => expect(fs.readFileSync(output, 'utf8')).toMatch(/^[^\n]*slow disk[^\n]*\n$/));
});
