/** Every planted bug still matches the source, and its replacement names nothing that is gone. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '#common';
import { holes } from '../conformance/guards/known-holes.ts';
import { bugs } from '../sim/known-bugs.ts';

const root = join(import.meta.dirname, '../..');

const isBuiltIn = (name: string) => [[], '', systemClock].some((one) => name in Object(one));

test.each([...bugs, ...holes.map((hole) => ({ ...hole, also: [] }))])(
  '$name',
  ({ also = [], ...bug }) => {
    for (const { file, from, to } of [bug, ...also]) {
      const text = fs.readFileSync(join(root, file), 'utf8');
      expect(text.split(from).length - 1, `matches in ${file}`).toBe(1);
      const names = to.match(/\b[a-z]+[A-Z]\w*/g) ?? [];
      expect(names.filter((name) => !text.includes(name) && !isBuiltIn(name))).toEqual([]);
    }
  },
);
