/** Ceph with one OSD on each node and three replicas. The first node has the other daemons. */
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runTool } from '#common/system/tools';
import { awaitSuccess, type Contender, type Daemon, type Site, startDaemon } from './nodes.ts';
import { keys } from './peers.ts';

/** The files are sparse. The gateway keeps overwritten objects for two hours. */
const osdBytes = 20 * 1024 ** 3;

export async function startCephNodes(site: Site): Promise<Contender> {
  const { folder, nodes } = site;
  const [first] = nodes;
  const config = join(folder, 'ceph.conf');
  fs.writeFileSync(config, configOf(site));
  const on = (program: string, ...args: string[]) => [program, '--conf', config, ...args];
  const run = (program: string, ...args: string[]) => runTool(on(program, ...args));
  const daemons: Daemon[] = [];
  await run('ceph-mon', '--mkfs', '--id', 'a');
  daemons.push(startDaemon(site, first, on('ceph-mon', '-f', '--id', 'a')));
  await awaitSuccess(site, on('ceph', 'status'));
  daemons.push(startDaemon(site, first, on('ceph-mgr', '-f', '--id', 'a')));
  for (const [at, node] of nodes.entries()) {
    const id = randomUUID();
    fs.mkdirSync(join(folder, `osd${at}`));
    await run('ceph', 'osd', 'new', id);
    await run('ceph-osd', '--id', `${at}`, '--mkfs', '--osd-uuid', id);
    const address = `--public-addr=${node.address}`;
    daemons.push(startDaemon(site, node, on('ceph-osd', '-f', '--id', `${at}`, address)));
  }
  const lastOsd = daemons.at(-1);
  for (const pool of ['rbd', 'default.rgw.buckets.data'])
    await run('ceph', 'osd', 'pool', 'create', pool, '32');
  await awaitSuccess(site, on('rbd', 'create', '--size', '1G', 'rbd/bench'));
  daemons.push(startDaemon(site, first, on('radosgw', '-f', '--name', 'client.rgw')));
  const endpoint = `http://${first.address}:7480`;
  await awaitSuccess(site, ['curl', '-fs', endpoint]);
  const secrets = [`--access-key=${keys.accessKey}`, `--secret-key=${keys.secretKey}`];
  await run('radosgw-admin', 'user', 'create', '--uid=bench', '--display-name=bench', ...secrets);
  return {
    name: 'Ceph',
    access: { endpoint, ...keys },
    volume: ['--ioengine=rbd', '--pool=rbd', '--rbdname=bench'],
    environment: { CEPH_CONF: config },
    pids: () => daemons.map(({ pid }) => pid),
    loseNode: async () => {
      await lastOsd?.kill();
      await run('ceph', 'osd', 'down', '2');
    },
  };
}

/** Without `tcp_nodelay`, the gateway's small responses wait 40 ms for an acknowledgement. */
const configOf = ({ folder, nodes: [{ address }] }: Site): string => `[global]
fsid = ${randomUUID()}
mon_host = [v2:${address}:3300]
mon_initial_members = a
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_mon_client_mode = crc
run_dir = ${folder}
crash_dir = ${folder}
log_file = ${folder}/log
mon_cluster_log_file = ${folder}/log
mon_data = ${folder}/mon
mgr_data = ${folder}
mgr_initial_modules = iostat
rgw_data = ${folder}
rgw_frontends = beast endpoint=${address}:7480 tcp_nodelay=1
osd_data = ${folder}/osd$id
osd_crush_chooseleaf_type = 0
osd_pool_default_pg_num = 8
osd_pool_default_pg_autoscale_mode = off
osd_class_update_on_start = false
bluestore_block_size = ${osdBytes}
[mon]
public_addr = ${address}
`;
