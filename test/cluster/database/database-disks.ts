/** The disks of a database guest: this machine's PostgreSQL programs, and an empty ledger. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ledgerTables } from './ledger.ts';
import {
  newestVersion,
  postgresUser,
  programPath,
  queryPostgres,
  runPostgresOk,
  withServer,
} from './postgres-programs.ts';

const mebibyte = 1024 * 1024;
const programsMib = 160;
export const databaseMib = 256;

/** Little memory, so that pages are constantly written and read again. */
const settings = `
listen_addresses = ''
unix_socket_directories = '/tmp'
shared_buffers = 2MB
backend_flush_after = 64kB
bgwriter_flush_after = 64kB
max_connections = 10
checkpoint_timeout = 30s
max_wal_size = 32MB
min_wal_size = 8MB
jit = off
timezone = 'GMT'
log_timezone = 'GMT'
`;

/** The guest's root disk: the programs, their shared libraries and an init. */
export function makeProgramsDisk(folder: string, busybox: string, file: string): void {
  const root = join(folder, 'programs');
  const put = (from: string, to = from) => {
    fs.mkdirSync(dirname(join(root, to)), { recursive: true });
    fs.cpSync(fs.realpathSync(from), join(root, to), { recursive: true });
  };
  const programs = ['postgres', 'psql'].map(programPath);
  for (const path of [...programs, ...librariesOf(programs)]) put(path);
  put(`/usr/share/postgresql/${newestVersion()}/timezonesets`);
  // The server does not start without the folder of its extensions.
  fs.mkdirSync(join(root, programPath('../lib')));
  for (const name of ['bin', 'sbin', 'data', 'dev', 'etc', 'proc', 'tmp'])
    fs.mkdirSync(join(root, name), { recursive: true });
  fs.chmodSync(join(root, 'tmp'), 0o1777);
  put(busybox, '/bin/busybox');
  for (const applet of execFileSync(busybox, ['--list'], { encoding: 'utf8' }).trim().split('\n'))
    if (applet !== 'busybox') fs.symlinkSync('busybox', join(root, 'bin', applet));
  const init = fs.readFileSync(join(import.meta.dirname, 'guest-init'), 'utf8');
  const bin = dirname(programPath('postgres'));
  fs.writeFileSync(join(root, 'sbin/init'), init.replace('PROGRAMS', bin), { mode: 0o755 });
  const { uid, gid } = postgresUser();
  // Some libraries may be in folders that the loader does not search by itself.
  fs.copyFileSync('/etc/ld.so.cache', join(root, 'etc/ld.so.cache'));
  fs.writeFileSync(join(root, 'etc/passwd'), `postgres:x:${uid}:${gid}::/tmp:/bin/sh\n`);
  fs.writeFileSync(join(root, 'etc/group'), `postgres:x:${gid}:\n`);
  makeFileSystem(root, file, { mebibytes: programsMib, label: 'pileus-root' });
}

export function librariesOf(programs: readonly string[], env = process.env): string[] {
  const lddOutput = programs.flatMap((program) => {
    const needs = execFileSync('ldd', [program], { encoding: 'utf8', env });
    return [...needs.matchAll(/(\/\S+) \(0x/g)].map(([, path = '']) => path);
  });
  return [...new Set(lddOutput)];
}

export function makeDatabaseDisk(folder: string, file: string): void {
  const root = join(folder, 'database');
  const data = join(root, 'ledger');
  fs.mkdirSync(root);
  const { uid, gid } = postgresUser();
  for (const path of [folder, root]) fs.chownSync(path, uid, gid);
  const how = ['-A', 'trust', '-U', 'pileus', '--no-sync', '--no-locale', '-E', 'UTF8'];
  runPostgresOk(folder, 'initdb', '-D', data, '--data-checksums', '--wal-segsize=4', ...how);
  withServer(folder, data, () => queryPostgres(folder, ledgerTables));
  fs.appendFileSync(join(data, 'postgresql.conf'), settings);
  makeFileSystem(root, file, { mebibytes: databaseMib, label: 'ledger' });
}

/** Deletes `root`. */
export function makeFileSystem(
  root: string,
  file: string,
  { mebibytes, label }: { readonly mebibytes: number; readonly label: string },
): void {
  fs.writeFileSync(file, '');
  fs.truncateSync(file, mebibytes * mebibyte);
  execFileSync('mke2fs', ['-q', '-t', 'ext4', '-m', '0', '-L', label, '-d', root, file]);
  fs.rmSync(root, { recursive: true });
}
