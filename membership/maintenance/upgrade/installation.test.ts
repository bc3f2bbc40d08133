/** Real git and npm, on a program that consists of a launcher and a version. */
// @slow

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { Installation } from './installation.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-installation-'));
const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: folder, stdio: 'pipe' });
const paths = { file: join(folder, 'new.tgz'), data: folder };
afterAll(() => {
  vi.unstubAllEnvs();
  fs.rmSync(folder, { recursive: true });
});

function write(to: string, version: string, script = 'true'): void {
  fs.mkdirSync(join(folder, to), { recursive: true });
  const manifest = { name: 'pileus', version, bin: { pileus: 'pileus' } };
  fs.writeFileSync(join(folder, to, 'package.json'), JSON.stringify(manifest));
  fs.writeFileSync(join(folder, to, 'pileus'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

function publish(version: string, script?: string): void {
  write('origin', version, script);
  sh(
    `cd origin; git init; git add .; git -c user.name=t -c user.email=t@t commit -m .; git tag v${version}`,
  );
}

test('a clone fetches a release, and keeps its commit when that is unsafe or broken', async () => {
  publish('0.1.0');
  sh('git clone origin clone');
  publish('0.2.0');
  publish('0.3.0', 'echo unknown setting >&2; false');
  const clone = new Installation(join(folder, 'clone/pileus'));
  const release = async (ref: string) => ({ kind: 'git', id: await clone.resolve(ref) }) as const;
  await expect(release('--all')).rejects.toThrow(
    withCode('cannot-upgrade', 'has no revision --all'),
  );
  const [good, broken] = [await release('v0.2.0'), await release('v0.3.0')];
  expect([await clone.check(good, ''), clone.version]).toEqual(['0.2.0', '0.1.0']);
  await clone.install(good, paths);
  await expect(clone.install(broken, paths)).rejects.toThrow(
    withCode('cannot-upgrade', 'unknown setting'),
  );
  expect(clone.version).toBe('0.2.0');
  await expect(clone.check(await release('v0.1.0'), '')).rejects.toThrow(
    withCode('cannot-upgrade', 'downgraded'),
  );
  await expect(clone.check({ ...good, id: 'a'.repeat(40) }, '')).rejects.toThrow(
    withCode('cannot-upgrade', 'cannot fetch'),
  );
  await expect(clone.check({ kind: 'debian', id: '' }, '')).rejects.toThrow(
    withCode('cannot-upgrade', 'from a git clone'),
  );
  sh('echo >>clone/pileus');
  await expect(clone.check(broken, '')).rejects.toThrow(
    withCode('cannot-upgrade', 'uncommitted changes'),
  );
});

test('a clone that cannot return to its commit still says why the release failed', async () => {
  publish('0.4.0');
  sh('git clone origin stuck');
  publish('0.5.0', 'cd "$(dirname "$0")"; echo >>package.json; echo no registry >&2; false');
  const clone = new Installation(join(folder, 'stuck/pileus'));
  const installing = clone.install({ kind: 'git', id: await clone.resolve('v0.5.0') }, paths);
  await expect(installing).rejects.toThrow(withCode('cannot-upgrade', 'no registry. Then `git'));
});

test('an npm package is replaced in its own prefix', async () => {
  vi.stubEnv('npm_config_offline', 'true');
  vi.stubEnv('npm_config_cache', join(folder, 'cache'));
  write('prefix/lib/node_modules/pileus', '0.1.0');
  write('package', '0.2.0');
  sh('tar czf new.tgz package');
  const installed = new Installation(join(folder, 'prefix/lib/node_modules/pileus/pileus'));
  const release = { kind: 'npm', id: '' } as const;
  expect(await installed.check(release, paths.file)).toBe('0.2.0');
  await installed.install(release, paths);
  expect(installed.version).toBe('0.2.0');
});
