/** Real SFTP clients that copy a folder to a cloud's bucket `inbox` and back. */
import { join } from 'node:path';
import { runOk } from './cloud.ts';

/** `cwd` has the files of docs/user/sftp.md: `partner-key` and `known_hosts`. */
export interface SftpSite {
  readonly port: number;
  readonly cwd: string;
  readonly login: string;
}

export const sftpClients = ['sftp', 'scp', 'rclone', 'paramiko'] as const;

export const sshOptions = ({ port }: SftpSite): string[] => [
  ...['-F', 'none', '-P', String(port), '-i', 'partner-key', '-o', 'IdentitiesOnly=yes'],
  ...['-o', 'UserKnownHostsFile=known_hosts', '-o', 'BatchMode=yes'],
];

/** Uploads the folder `source`, and downloads it as `copy`. */
export async function copyBothWays(site: SftpSite, client: (typeof sftpClients)[number]) {
  const [port, remote] = [String(site.port), `/inbox/${client}`];
  const run = (program: string, args: readonly string[], input = '') =>
    runOk(program, args, { cwd: site.cwd, input, timeoutMs: 1_800_000 });
  for (const [direction, from, to] of [
    ['put', 'source', remote],
    ['get', remote, 'copy'],
  ] as const) {
    const at = (host: string) => [from, to].map((path) => (path === remote ? host + path : path));
    if (client === 'sftp')
      await run(
        'sftp',
        [...sshOptions(site), '-b', '-', `${site.login}@127.0.0.1`],
        `${direction} -Rp ${from} ${to}`,
      );
    else if (client === 'scp')
      await run('scp', [...sshOptions(site), '-rps', ...at(`${site.login}@127.0.0.1:`)]);
    else if (client === 'rclone')
      await run('rclone', [
        ...['copy', '--config', '/dev/null', '--retries', '1', '--create-empty-src-dirs'],
        ...['--sftp-host', '127.0.0.1', '--sftp-port', port, '--sftp-user', site.login],
        ...['--sftp-key-file', 'partner-key', '--sftp-known-hosts-file', 'known_hosts'],
        ...at(':sftp:'),
      ]);
    else
      await run('/usr/bin/python3', [
        join(import.meta.dirname, 'sftp-copy.py'),
        ...[port, site.login, 'partner-key', 'known_hosts', direction, from, to],
      ]);
  }
}
