import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const read = (path: string) => fs.readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
const figuresOf = (line: string) => line.match(/\b\d+\.\d+\b|\b\d+(?= MB)/g) ?? [];

test("each line of the README's figures has those of one line of performance.md", () => {
  const measured = read('docs/performance.md').split('\n').map(figuresOf);
  const claims = read('README.md')
    .split('\n')
    .filter((line) => /^- \*\*.* (ms|s|MB)\b|^\|.*\| \d+\.\d+ \|$/.test(line));
  const isMeasured = (line: string) =>
    measured.some((figures) =>
      figuresOf(line).every((one) => figures.some((other) => other === one)),
    );
  expect(claims.length).toBeGreaterThan(6);
  expect(claims.filter((line) => !isMeasured(line))).toEqual([]);
});
