/** Turns a page of the manual into a shell script. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { root } from '../../support/cloud.ts';

/** `sh` blocks run in order, and a block with `title="NAME"` is saved as that file. Other blocks are illustrations. */
export function scriptOf(page: string): string {
  const text = fs.readFileSync(join(root, 'docs', page), 'utf8');
  return [...text.matchAll(/^```(\w*)(?: title="(.+?)")?\n(.*?)^```/gms)]
    .map(([, language, file, body]) => {
      if (file !== undefined) return `cat > '${file}' <<'END_OF_FILE'\n${body}END_OF_FILE\n`;
      return language === 'sh' ? body : '';
    })
    .join('');
}
