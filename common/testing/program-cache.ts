/** Programs from other registries than Debian's, which tests install on first use. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Shared by all checkouts. Delete it to get the newest versions. */
export const cache = join(
  process.env.XDG_CACHE_HOME || join(homedir(), '.cache'),
  'pileus-test-programs',
);

export function cacheFolder(name: string): string {
  const folder = join(cache, name.replaceAll(/[^\w.]+/g, '-'));
  fs.mkdirSync(folder, { recursive: true });
  return folder;
}

/** Runs `script` once per package, with the package as `$0` and its cache folder as `$1`. */
export async function installOnce(name: string, script: string): Promise<string> {
  const folder = cacheFolder(name);
  const once = `[ -e "$1/complete" ] || { ${script} && touch "$1/complete"; }`;
  await promisify(execFile)('flock', [folder, 'sh', '-c', once, name, folder], {
    timeout: 850_000,
  });
  return folder;
}

/** Returns a virtual environment with these PyPI packages. The test needs `python3-venv`. */
export function installPythonPackages(
  names: readonly string[],
  { seesSystemPackages = false } = {},
): Promise<string> {
  const options = seesSystemPackages ? '--system-site-packages' : '';
  const script = `/usr/bin/python3 -m venv ${options} "$1" && "$1/bin/pip" install --quiet $0`;
  return installOnce(names.join(' '), script);
}
