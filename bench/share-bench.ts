/** `pileus bench shares`: a share beside the same daemons on a local folder. */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { silentLogger, systemClock, systemNet } from '#common';
import { runTool } from '#common/system/tools';
import { NfsServer } from '../shares/nfs-server.ts';
import { SmbServer } from '../shares/smb-server.ts';
import { transferOverNfs } from './nfs-client.ts';
import { integerOption } from './scale/number-options.ts';
import { BenchCloud } from './scale/stores/bench-cloud.ts';
import { renderFigure, renderTable } from './table.ts';

interface Options {
  readonly folder: string;
  readonly portBase: number;
  readonly rounds: number;
  readonly files: number;
  readonly mebibytes: number;
}

interface Target {
  readonly smbPort: number;
  readonly nfsPort: number;
  /** `USER%PASSWORD`. */
  readonly login: string;
}

const host = '127.0.0.1';
/** Over NFS 4, libnfs 4 cannot encode a write of 4 KiB, so no row writes a large file with it. */
const smallBytes = 3_072;

export const sharesCommand = (print: (text: string) => void): Command =>
  new Command('shares')
    .description(
      'compare a share with Samba and Ganesha on a local disk; needs root, smbclient and libnfs',
    )
    .option('--folder <dir>', 'on the disk for both', tmpdir())
    .option('--port-base <n>', 'first of 24 ports', integerOption(1_024, 65_000), 18_080)
    .option('--rounds <n>', 'runs of each row', integerOption(1, 100), 3)
    .option('--files <n>', 'number of files of 3 KiB', integerOption(1, 100_000), 1_000)
    .option('--mebibytes <n>', 'size of the large file', integerOption(1, 2_047), 512)
    .action(async (options: Options) => {
      await using opened = new AsyncDisposableStack();
      const root = opened.use(fs.mkdtempDisposableSync(join(options.folder, 'pileus-bench-'))).path;
      const { targets, startNfs } = await startTargets(root, options, opened);
      fs.mkdirSync(join(root, 'small'));
      for (let at = 0; at < options.files; at++)
        fs.writeFileSync(join(root, 'small', `f${at}`), randomBytes(smallBytes));
      fs.writeFileSync(join(root, 'large'), randomBytes(options.mebibytes * 2 ** 20));
      const lines = [];
      for (const [name, units, run] of rowsOf(root, options)) {
        if (name.startsWith('NFS: write')) await startNfs();
        const rates = targets.map((): number[] => []);
        for (let round = 0; round < options.rounds; round++)
          for (const [at, target] of targets.entries()) {
            // What an earlier run has left in a cache must not be written during this one.
            await runTool(['sync'], { timeoutMs: Infinity });
            const startMs = performance.now();
            await run(target, round);
            rates[at]?.push(units / ((performance.now() - startMs) / 1000));
          }
        const [share = 0, local = 0] = rates.map(
          (all) => all.sort((a, b) => a - b)[all.length >> 1],
        );
        lines.push([name, ...[share, local, share / local].map(renderFigure)]);
      }
      print(renderTable(['median', 'share', 'local disk', 'ratio'], lines));
    });

/**
 * NFS syncs each file that it writes, and smbclient none. Reads come from the server's cache.
 * NFS is off during the rows of SMB. Only the share syncs the directory of a file that NFS creates.
 */
function rowsOf(cwd: string, { files, mebibytes }: Options) {
  type Run = (target: Target, round: number) => unknown;
  const smb =
    (commands: string): Run =>
    ({ smbPort, login }, round) => {
      const script = `prompt; ${commands.replaceAll('ROUND', `${round}`)}`;
      const command = [
        'smbclient',
        `//${host}/bench`,
        '-p',
        `${smbPort}`,
        '-U',
        login,
        '-c',
        script,
      ];
      return runTool(command, { cwd, timeoutMs: Infinity, outputBytesMax: 2 ** 26 });
    };
  const nfs =
    (pathsOf: (round: number) => string[], bytes: number, isWrite: boolean): Run =>
    ({ nfsPort }, round) => {
      const url = `nfs://${host}/bench?version=4&nfsport=${nfsPort}`;
      transferOverNfs(url, { paths: pathsOf(round), bytes, isWrite });
    };
  const small = (round: number) => Array.from({ length: files }, (_, at) => `/${round}-${at}`);
  return [
    ['SMB: write 3 KiB, files/s', files, smb('mkdir ROUND; cd ROUND; lcd small; mput *')],
    ['SMB: read 3 KiB, files/s', files, smb('cd ROUND; lcd small; mget *')],
    ['SMB: write one file, MiB/s', mebibytes, smb('put large large')],
    ['SMB: read one file, MiB/s', mebibytes, smb('get large /dev/null')],
    ['NFS: write 3 KiB, files/s', files, nfs(small, smallBytes, true)],
    ['NFS: read 3 KiB, files/s', files, nfs(small, smallBytes, false)],
    ['NFS: read one file, MiB/s', mebibytes, nfs(() => ['/large'], mebibytes * 2 ** 20, false)],
  ] as const;
}

async function startTargets(root: string, options: Options, opened: AsyncDisposableStack) {
  const { portBase, mebibytes } = options;
  const ofShare = { smbPort: portBase + 20, nfsPort: portBase + 21 };
  const ofLocal = { smbPort: portBase + 22, nfsPort: portBase + 23 };
  const cloud = new BenchCloud({ data: join(root, 'data'), portBase });
  cloud.configure({ shares: ofShare });
  opened.defer(() => cloud.down());
  const { access_key: accessKey, secret_key: secretKey } = (await cloud.up()).s3;
  const size = `${4_096 + 2 * mebibytes}MiB`;
  await cloud.command('share', 'create', 'bench', '--size', size);

  const served = join(root, 'served');
  for (const name of ['files', 'nfs'])
    fs.mkdirSync(join(served, 'local', 'volume', name), { recursive: true });
  await runTool(['chmod', '-R', '777', served]);
  const parts = { logFolder: root, clock: systemClock, net: systemNet, log: silentLogger };
  const [smb, nfs] = [
    new SmbServer(join(root, 'smb'), parts),
    new NfsServer('local', join(root, 'nfs'), parts),
  ];
  for (const server of [smb, nfs]) opened.defer(() => server.stop());
  const share = { id: 'local', name: 'bench', projectId: 'p', smb: true, networks: [] };
  const logins = [{ accessKey, secretKey, projectId: 'p', mayWrite: true }];
  await smb.ensure({
    shares: [share],
    logins,
    folder: served,
    address: { host, port: ofLocal.smbPort },
  });
  const folder = join(served, 'local');
  const startNfs = async () => {
    const address = { host, port: ofLocal.nfsPort };
    await nfs.ensure({ ...share, networks: [host], folder, snapshots: [], address });
    await cloud.command('share', 'set', 'bench', '--nfs', host);
  };
  const targets = [ofShare, ofLocal].map(
    (ports): Target => ({ ...ports, login: `${accessKey}%${secretKey}` }),
  );
  return { targets, startNfs };
}
