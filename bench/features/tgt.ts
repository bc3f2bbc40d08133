/** tgt on plain files, the peer of the iSCSI rows. It needs root. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import { runTool, toolEnvironment, tryTool } from '#common/system/tools';
import type { Site } from '../cluster/nodes.ts';
import type { Store } from './trial.ts';

const polling = { clock: systemClock, everyMs: 50, limitMs: 30_000 };

export async function startTgt(site: Site, program: string, port: number): Promise<Store> {
  const portal = `127.0.0.1:${port}`;
  // A private control socket keeps the commands away from any other tgtd.
  const env = { TGT_IPC_SOCKET: join(site.folder, 'control') };
  const daemon = spawn(program, ['--foreground', '--iscsi', `portal=${portal}`], {
    env: { ...toolEnvironment, ...env },
    stdio: 'ignore',
  });
  await once(daemon, 'spawn');
  const exited = once(daemon, 'exit');
  site.running.defer(async () => void (await Promise.all([daemon.kill('SIGKILL'), exited])));
  const admin = (words: string) => `tgtadm --lld iscsi ${words}`.split(' ');
  const isReady = async () =>
    (await tryTool(admin('--op show --mode system'), { env })).failure === undefined;
  await pollUntil(polling, isReady);
  let lastId = 0;
  const createTarget = async (name: string, sizeBytes: number) => {
    const [id, iqn, file] = [++lastId, `iqn.2004-10.org.example:${name}`, join(site.folder, name)];
    await runTool(['truncate', `--size=${sizeBytes}`, file]);
    for (const command of [
      admin(`--op new --mode target --tid ${id} --targetname ${iqn}`),
      [...admin(`--op new --mode logicalunit --tid ${id} --lun 1 --backing-store`), file],
      admin(`--op bind --mode target --tid ${id} --initiator-address 127.0.0.1`),
    ])
      await runTool(command, { env });
    return `iscsi://${portal}/${iqn}/1`;
  };
  return { name: 'tgt', pids: () => [daemon.pid ?? 0], createTarget };
}
