/** The data of `bench compression`. No two objects are equal, since Garage stores those once. */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { seededUnitRandom } from '../bodies.ts';

export interface Corpus {
  readonly name: string;
  readonly bytes: Buffer;
}

const paths = ['orders', 'users', 'cart/items', 'search', 'products', 'sessions', 'invoices'];
const agents = [
  'Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0',
  'Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 Chrome/126.0 Safari/537.36',
  'okhttp/4.12.0',
];

/** An API's access log, with a random ID, address, user and duration in each line. */
export function jsonLogs(length: number, seed: number): Buffer {
  const random = seededUnitRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const hex = () =>
    below(2 ** 32)
      .toString(16)
      .padStart(8, '0');
  const logs = Buffer.alloc(length);
  for (let at = 0, timeMs = 1.8e12; at < length; timeMs += below(20)) {
    const status = below(20) === 0 ? 500 : 200;
    const line = {
      time: new Date(timeMs).toISOString(),
      level: status === 200 ? 'info' : 'error',
      service: 'shop-api',
      host: `web-${below(8)}`,
      request_id: hex() + hex(),
      client: `10.0.${below(4)}.${below(256)}`,
      user_id: below(50_000),
      method: below(4) === 0 ? 'POST' : 'GET',
      path: `/api/v2/${paths[below(paths.length)]}/${below(10_000)}`,
      status,
      duration_ms: below(400),
      user_agent: agents[below(agents.length)],
      message: status === 200 ? 'request completed' : 'upstream connection was reset',
    };
    at += logs.write(`${JSON.stringify(line)}\n`, at);
  }
  return logs;
}

/** The program's own sources, and then those of its dependencies. */
function sourceCode(lengthMax: number): Buffer {
  const cwd = join(import.meta.dirname, '../..');
  const files: Buffer[] = [];
  let length = 0;
  for (const pattern of ['!(node_modules)/**/*.ts', 'node_modules/**/*.js'])
    for (const entry of fs.globSync(pattern, { cwd, withFileTypes: true })) {
      if (length >= lengthMax) break;
      if (!entry.isFile()) continue;
      const file = fs.readFileSync(join(entry.parentPath, entry.name));
      files.push(file);
      length += file.length;
    }
  return Buffer.concat(files, Math.min(length, lengthMax));
}

/** Logs shrink the most, and a store's files grow in steps of megabytes. */
export const corporaOf = (length: number, files: readonly string[]): Corpus[] => [
  { name: 'logs', bytes: jsonLogs(length, 1) },
  { name: 'source code', bytes: sourceCode(length / 4) },
  { name: 'random', bytes: randomBytes(length / 4) },
  ...files.map((path) => ({ name: basename(path), bytes: fs.readFileSync(path) })),
];
