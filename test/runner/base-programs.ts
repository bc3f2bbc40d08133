/**
 * Fails a file of the first tier that starts a program which a minimal Linux system lacks. Without
 * this, a missing `@needs` would show only on other people's machines.
 */
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';
import { afterAll, expect } from 'vitest';

const system = /^(\/usr(\/local)?)?\/s?bin\/|^\/usr\/lib(exec)?\/|^[^/]+$/;
const base = new Set(
  `node npm git sh bash env cat cp dd df du echo false find flock getconf getent grep gzip id kill ln ls
   mkfifo mv nice prlimit rm sed setpriv setsid sleep stat sync tar taskset timeout true uname`.split(
    /\s+/,
  ),
);

let started: Set<string> | undefined;

export function refuseUndeclaredPrograms(): void {
  started ??= recordPrograms();
  const programs = started;
  programs.clear();
  afterAll(() => {
    const others = [...programs].filter((path) => system.test(path) && !base.has(basename(path)));
    expect(others, 'programs that need a line `// @needs PACKAGE` in this file').toEqual([]);
  });
}

function recordPrograms(): Set<string> {
  const programs = new Set<string>();
  for (const name of ['spawnSync', 'execFileSync'] as const)
    Object.assign(childProcess, {
      [name]: new Proxy(childProcess[name], {
        apply(target, self, args) {
          programs.add(args[0]);
          return Reflect.apply(target, self, args);
        },
      }),
    });
  // `spawn`, `execFile` and `fork` all end here.
  const prototype = childProcess.ChildProcess.prototype as unknown as {
    spawn(options: { file: string }): unknown;
  };
  prototype.spawn = new Proxy(prototype.spawn, {
    apply(target, self, args) {
      programs.add(args[0].file);
      return Reflect.apply(target, self, args);
    },
  });
  syncBuiltinESMExports();
  return programs;
}
