/** Runs this machine's PostgreSQL programs as their own user, on the databases of guests. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';

const versions = '/usr/lib/postgresql';

export const newestVersion = (): string => {
  const version = fs.existsSync(versions) ? fs.readdirSync(versions).sort().at(-1) : undefined;
  if (version === undefined)
    throw new Error('PostgreSQL is missing: apt-get install -y --no-remove postgresql');
  return version;
};

export const programPath = (program: string): string =>
  join(versions, newestVersion(), 'bin', program);

export function postgresUser(): { readonly uid: number; readonly gid: number } {
  const line = /^postgres:[^:]*:(\d+):(\d+):/m.exec(fs.readFileSync('/etc/passwd', 'utf8'));
  if (line === null) throw new Error('there is no user postgres');
  return { uid: Number(line[1]), gid: Number(line[2]) };
}

export interface Output {
  readonly status: number | null;
  readonly output: string;
}

/** Output goes to a file, because a started server would keep a pipe open. */
export function runPostgres(folder: string, program: string, ...args: string[]): Output {
  const outputFile = join(folder, `${program}.said`);
  const out = fs.openSync(outputFile, 'w');
  const { status } = spawnSync(programPath(program), args, {
    cwd: folder,
    stdio: ['ignore', out, out],
    ...postgresUser(),
  });
  fs.closeSync(out);
  return { status, output: fs.readFileSync(outputFile, 'utf8') };
}

export function runPostgresOk(folder: string, program: string, ...args: string[]): string {
  const { status, output } = runPostgres(folder, program, ...args);
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} (${status}): ${output}`);
  return output;
}

/** Runs `work` while a server is up, and then shuts the server down cleanly. */
export function withServer<T>(folder: string, data: string, work: () => T): T {
  const options = `-k ${folder} -c listen_addresses= -c fsync=off`;
  const log = join(folder, 'server.log');
  runPostgresOk(folder, 'pg_ctl', '-D', data, '-l', log, '-o', options, '-w', 'start');
  try {
    return work();
  } finally {
    runPostgresOk(folder, 'pg_ctl', '-D', data, '-m', 'fast', '-w', 'stop');
  }
}

export const queryPostgres = (folder: string, sql: string): string =>
  runPostgresOk(
    folder,
    'psql',
    '-h',
    folder,
    '-U',
    'pileus',
    '-d',
    'postgres',
    '-XAtc',
    sql,
  ).trim();
