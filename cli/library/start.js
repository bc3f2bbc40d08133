/**
 * What the npm package exports. It is JavaScript, because Node.js runs no TypeScript below
 * node_modules, and an installation from a git URL has no build step. `start.d.ts` has its types.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const guard = fileURLToPath(new URL('./guard.sh', import.meta.url));
const launcher = fileURLToPath(new URL('../../pileus', import.meta.url));
const errorCharactersMax = 4_000;

/** @type {typeof import('./start.d.ts').start} */
export async function start({ data, portBase = 0, buckets = [], env = {} } = {}) {
  if (process.platform !== 'linux')
    throw new Error('Pileus runs only on Linux: use its container image on this system');
  const folder = data === undefined ? mkdtempSync(join(tmpdir(), 'pileus-')) : resolve(data);
  const up = ['up', '--foreground', '--json', '--data', folder, '--port-base', `${portBase}`];
  // In its own session, the guard outlasts a signal to the caller's process group.
  const child = spawn('/bin/sh', [guard, data === undefined ? folder : '', launcher, ...up], {
    detached: true,
    env: {
      ...inheritedVariables(),
      PILEUS_ONLY: 'storage',
      PILEUS_INSTALLS: 'no',
      PILEUS_BUCKETS: buckets.join(),
      ...env,
    },
  });
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text) => {
    errors = (errors + text).slice(-errorCharactersMax);
  });
  const ended = once(child, 'exit');
  const stop = async () => {
    child.ref();
    child.stdin.destroy();
    await ended;
  };
  const [info] = await Promise.all([readSummary(child.stdout), once(child, 'spawn')]);
  if (info === undefined) {
    await Promise.all([stop(), child.stderr.closed || once(child.stderr, 'close')]);
    throw new Error(`Pileus did not start: ${errors.split(/^pileus: /m).at(-1).trim()}`);
  }
  // A caller that never stops the cloud can still exit.
  for (const handle of [child, child.stdin, child.stdout.resume(), child.stderr]) handle.unref();
  const { access_key: accessKey, secret_key: secretKey } = info.s3;
  const endpoint = info.endpoints.s3;
  const credentials = { accessKeyId: accessKey, secretAccessKey: secretKey };
  const s3 = { endpoint, region: info.s3_region ?? 'us-east-1', forcePathStyle: true, credentials };
  return { endpoint, accessKey, secretKey, s3, data: folder, stop, [Symbol.asyncDispose]: stop };
}

/** A test runner's `NODE_OPTIONS` would load its hooks into the cloud, or start a debugger. */
function inheritedVariables() {
  const { NODE_OPTIONS: _options, NODE_V8_COVERAGE: _coverage, ...others } = process.env;
  return others;
}

/**
 * The indented JSON document that `up --json` prints; undefined if the output ends before that
 * document.
 */
async function readSummary(output) {
  let text = '';
  for await (const line of createInterface({ input: output })) {
    text += line;
    if (line === '}') return JSON.parse(text);
  }
  return undefined;
}
