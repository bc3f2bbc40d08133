/** Preloads Python clients once per test file; see `python-programs.py`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';

const programs: readonly string[] = ['aws', 'openstack', 's3cmd', 'swift'];

const started = new Map<string, Promise<string>>();

/** A faster wrapper for a Debian Python client, in a folder fit for `PATH`, or `command`. */
export async function preloadedClient(command: string): Promise<string> {
  const name = basename(command);
  const path = join('/usr/bin', name);
  if (!programs.includes(name) || (command !== name && command !== path)) return command;
  const caller = started.get(name) ?? start(path);
  started.set(name, caller);
  return await caller;
}

async function start(path: string): Promise<string> {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-python-'));
  const caller = join(folder, basename(path));
  fs.copyFileSync(join(import.meta.dirname, 'python-caller.py'), caller);
  fs.chmodSync(caller, 0o755);
  const server = join(import.meta.dirname, 'python-programs.py');
  const child = spawn('/usr/bin/python3', [server, path, join(folder, 'socket')], {
    env: { PATH: '/usr/bin:/bin', LC_ALL: 'C.UTF-8' },
    stdio: ['pipe', 'pipe', 'inherit'],
    // It has its own process group, which it kills when this process exits.
    detached: true,
  });
  await once(child.stdout, 'data');
  return caller;
}
