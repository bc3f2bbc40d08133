import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { progressLine } from './progress.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

test('shows progress after two seconds: continuously on a terminal, every five seconds otherwise', () => {
  const shownLines = (isTTY: boolean) => {
    const lines: string[] = [];
    const stream = { isTTY, write: (line: string) => lines.push(line) };
    const line = progressLine(stream as unknown as NodeJS.WriteStream);
    for (let done = 0; done <= 12; done++) {
      line.show({ what: 'Reading', done, total: 12, unit: 'steps' });
      vi.advanceTimersByTime(1_000);
    }
    line.end();
    return lines;
  };
  expect(shownLines(false)).toEqual([
    ...[
      'Reading 16 % (2 of 12) after 2 s\n',
      'Reading 58 % (7 of 12) after 7 s\n',
      'Reading 100 % (12 of 12) after 12 s\n',
    ],
  ]);
  expect(shownLines(true)).toHaveLength(12);
});
