import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createLogger } from './log.ts';
import { until } from './testing/until.ts';

test('a log file is bounded, and the lines are kept in order', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-log-'));
  try {
    const file = join(folder, 'a.log');
    const log = createLogger({ level: 'info', file, fileBytesMax: 10_000 });
    const written = (at: number) =>
      fs.existsSync(file) && fs.readFileSync(file, 'utf8').includes(`"at":${at},`);
    for (let round = 0; round < 50; round++) {
      for (let line = 0; line < 10; line++) log.info({ at: round * 10 + line }, 'x'.repeat(100));
      await until(() => written(round * 10 + 9));
    }
    expect(fs.readdirSync(folder).sort()).toEqual(['a.log', 'a.log.1']);
    const text = ['a.log.1', 'a.log']
      .map((name) => fs.readFileSync(join(folder, name), 'utf8'))
      .join('');
    expect(text.length).toBeLessThan(22_000);
    const seen = text
      .trim()
      .split('\n')
      .map((line): number => JSON.parse(line).at);
    expect(seen).toEqual(seen.map((_, at) => 500 - seen.length + at));
    expect(seen.length).toBeGreaterThan(50);
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
});
