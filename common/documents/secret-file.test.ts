import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Type } from 'typebox';
import { afterAll, expect, test, vi } from 'vitest';
import { withCode } from '../testing/failures.ts';
import { readSecretFile } from './secret-file.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-secret-'));
afterAll(() => fs.rmSync(folder, { recursive: true }));

test("a file that others can read is refused if it is ours, and read if it is another user's", () => {
  const path = join(folder, 'sources.yaml');
  fs.writeFileSync(path, 'key: secret');
  fs.chmodSync(path, 0o440);
  const schema = Type.Object({ key: Type.String() });
  const read = () => readSecretFile(path, { schema, code: 'bad-file', expected: 'a key' });
  expect(read).toThrow(withCode('bad-file', 'chmod 600'));
  const other = vi
    .spyOn(process as { geteuid(): number }, 'geteuid')
    .mockReturnValueOnce(fs.statSync(path).uid + 1);
  expect(read()).toEqual({ key: 'secret' });
  other.mockRestore();
});
