/**
 * Large files over SFTP, in constant memory. OpenSSH's `sftp` copies more than one S3 request may
 * have, and the other clients 500 MiB. It needs 25 GiB of space.
 */
// @covers proxy/sftp
// @needs openssh-client rclone python3-paramiko jq
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readProcessFile } from '#common/system/processes';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { readProcesses, withDescendants } from '../../../bench/processes.ts';
import { writeFiles } from '../../../bench/transfers/transfer-bench.ts';
import { followSftpGuide } from '../../conformance/guides/sftp-guide.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { copyBothWays, type SftpSite, sftpClients } from '../../support/sftp-clients.ts';

const mebibyte = 1024 ** 2;
let cloud: TestCloud;
let site: SftpSite;

beforeAll(async () => {
  cloud = await TestCloud.start('sftp-large', 'cloud: { replicas: 1 }', ['--only', 'storage']);
  site = await followSftpGuide(cloud);
}, 300_000);
afterAll(() => cloud?.remove());

/** Of the largest process below the supervisor. */
function peakMebibytes(): number {
  const pids = withDescendants(readProcesses(), [findRunningPid(dataFolder(cloud.data)) ?? -1]);
  const peakOf = (pid: number) =>
    Number(/VmHWM:\s+(\d+)/.exec(readProcessFile(pid, 'status'))?.[1] ?? 0);
  return Math.max(...[...pids].map(peakOf)) / 1024;
}

test.each(sftpClients)(
  '%s copies a large file both ways',
  async (client) => {
    const fileBytes = (client === 'sftp' ? 5 * 1024 + 1 : 500) * mebibyte;
    fs.rmSync(join(site.cwd, 'copy'), { recursive: true, force: true });
    writeFiles(join(site.cwd, 'source'), { files: 1, fileBytes });
    const before = peakMebibytes();
    expect(before).toBeGreaterThan(50);
    await copyBothWays(site, client);
    await runOk('cmp', ['source/file-0', 'copy/file-0'], site);
    console.log(
      `${client}: peak memory from ${Math.round(before)} to ${Math.round(peakMebibytes())} MiB`,
    );
    expect(peakMebibytes() - before).toBeLessThan(300);
  },
  3_600_000,
);
