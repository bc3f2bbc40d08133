/** Turns a page of the manual into a shell script. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { root } from '../../support/cloud.ts';

/** Runs `sh` blocks in order, saves blocks with `title="NAME"` as files, and skips the rest. */
export function scriptOf(page: string, section?: string): string {
  const whole = fs.readFileSync(join(root, 'docs', page), 'utf8');
  const text =
    section === undefined
      ? whole
      : whole.split(/^## /m).find((part) => part.startsWith(`${section}\n`));
  if (text === undefined) throw new Error(`${page} has no section ${section}`);
  return [...text.matchAll(/^```(\w*)(?: title="(.+?)")?\n(.*?)^```/gms)]
    .map(([, language, file, body]) => {
      if (file !== undefined) return `cat > '${file}' <<'END_OF_FILE'\n${body}END_OF_FILE\n`;
      return language === 'sh' ? body : '';
    })
    .join('');
}
