import { expect, onTestFinished, test, vi } from 'vitest';
import { print } from './options.ts';
import { printable } from './printable.ts';
import { renderTable } from './table.ts';

const name = 'é\u001b[2J\u009b\r\u202e\nforged';
const shown = 'é\\u001b[2J\\u009b\\u000d\\u202e\\nforged';

function printed(value: unknown): string {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  print(value);
  return String(write.mock.lastCall?.[0]);
}

test('a name is one line of a table, and the columns stay aligned', () => {
  const lines = renderTable(['NAME', 'SIZE'], [[name, '1']]).split('\n');
  expect(lines).toEqual([`${'NAME'.padEnd(shown.length)}  SIZE`, `${shown}  1`]);
});

test('text reaches the terminal without control characters', () => {
  expect(printed(`one\n\t${name}`)).toBe(`one\n\t${shown.replace('\\n', '\n')}\n`);
  expect(printable({ all: [{ name, size: 1 }] })).toEqual({ all: [{ name: shown, size: 1 }] });
});

test('JSON has no control character either, and is the same value', () => {
  const text = printed({ name });
  expect(text.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\u202e]/u);
  expect(JSON.parse(text)).toEqual({ name });
});
