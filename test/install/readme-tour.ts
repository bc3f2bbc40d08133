/** The commands of the README's examples, as one script. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { root } from '../support/cloud.ts';

export const readme = fs.readFileSync(join(root, 'README.md'), 'utf8');
export const tour = [
  ...readme.slice(readme.indexOf('The examples below')).matchAll(/```sh\n(.*?)```/gs),
]
  .flatMap(([, block = '']) => block.split('\n'))
  // The tests have installed the clients.
  .filter((line) => !line.startsWith('apt-get'))
  .join('\n');
