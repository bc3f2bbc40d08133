/** Three nodes of MinIO, SeaweedFS and Garage, with their defaults. Each survives a node's loss. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTool } from '#common/system/tools';
import { awaitSuccess, type Contender, type Daemon, type Site, startDaemon } from './nodes.ts';

/** In the form that Garage requires. */
export const keys = { accessKey: `GK${'b'.repeat(24)}`, secretKey: 'c'.repeat(64) };

/** The longest time in which these stores notice that a node has gone. */
const noticeMs = 10_000;

function contenderOf(name: string, endpoint: string, daemons: readonly Daemon[]): Contender {
  return {
    name,
    access: { endpoint, ...keys },
    pids: () => daemons.map(({ pid }) => pid),
    loseNode: async () => {
      await daemons.at(-1)?.kill();
      await sleep(noticeMs);
    },
  };
}

/** Two drives on each node, which MinIO codes as 3 + 3. */
export async function startMinioNodes(site: Site, program: string): Promise<Contender> {
  const drives = site.nodes.flatMap(({ name, address }) =>
    ['a', 'b'].map((drive) => `http://${address}:9000${join(site.folder, name, drive)}`),
  );
  const env = {
    MINIO_ROOT_USER: keys.accessKey,
    MINIO_ROOT_PASSWORD: keys.secretKey,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
    // Allows drives on the root file system.
    MINIO_CI_CD: 'on',
  };
  const daemons = site.nodes.map((node) =>
    startDaemon(site, node, [program, 'server', '--address', ':9000', ...drives], env),
  );
  const endpoint = `http://${site.nodes[0].address}:9000`;
  await awaitSuccess(site, ['curl', '-fs', `${endpoint}/minio/health/cluster`]);
  return contenderOf('MinIO', endpoint, daemons);
}

/** Three copies. The first node also has the only master, filer and S3 gateway. */
export async function startSeaweedNodes(site: Site, program: string): Promise<Contender> {
  const [first] = site.nodes;
  const identity = { name: 'bench', credentials: [keys], actions: ['Admin'] };
  fs.writeFileSync(join(site.folder, 's3.json'), JSON.stringify({ identities: [identity] }));
  const server = [
    ...['server', '-volume.max=200', '-volume.port=8333', '-master.volumeSizeLimitMB=1024'],
    ...['-master.defaultReplication=002', '-filer', '-s3', '-s3.port=8334', '-s3.config=s3.json'],
    '-s3.port.iceberg=0',
  ];
  const daemons = site.nodes.map((node, at) => {
    // The ports differ, because they also name sockets in /tmp.
    const volume = ['volume', '-max=200', `-port=${8340 + at}`, `-mserver=${first.address}:9333`];
    fs.mkdirSync(join(site.folder, node.name));
    const place = [`-ip=${node.address}`, `-dir=${node.name}`];
    return startDaemon(site, node, [program, ...(node === first ? server : volume), ...place]);
  });
  const endpoint = `http://${first.address}:8334`;
  await awaitSuccess(site, ['curl', '-s', endpoint]);
  await awaitSuccess(site, ['curl', '-fs', `http://${first.address}:9333/dir/assign`]);
  return contenderOf('SeaweedFS', endpoint, daemons);
}

/** Three copies, encrypted between the nodes. */
export async function startGarageNodes(
  site: Site,
  program: string,
  port = 3900,
): Promise<Contender> {
  const commands = site.nodes.map(({ name, address }) => {
    const config = join(site.folder, `${name}.toml`);
    const settings = `metadata_dir = "${join(site.folder, name, 'meta')}"
data_dir = "${join(site.folder, name, 'data')}"
db_engine = "lmdb"
replication_factor = 3
rpc_bind_addr = "${address}:${port + 1}"
rpc_public_addr = "${address}:${port + 1}"
rpc_secret = "${keys.secretKey}"
[s3_api]
s3_region = "us-east-1"
api_bind_addr = "${address}:${port}"
`;
    fs.writeFileSync(config, settings, { mode: 0o600 });
    return [program, '--config', config];
  });
  const daemons = site.nodes.map((node, at) =>
    // Its default logs every request.
    startDaemon(site, node, [...(commands[at] ?? []), 'server'], { RUST_LOG: 'warn' }),
  );
  const [first = []] = commands;
  for (const command of commands) await awaitSuccess(site, [...command, 'status']);
  for (const [at, command] of commands.entries()) {
    const id = (await runTool([...command, 'node', 'id', '--quiet'])).trim();
    if (at > 0) await runTool([...first, 'node', 'connect', id]);
    const role = ['--zone', `z${at}`, '--capacity', '100G', id.replace(/@.*/, '')];
    await awaitSuccess(site, [...first, 'layout', 'assign', ...role]);
  }
  await runTool([...first, 'layout', 'apply', '--version', '1']);
  await awaitSuccess(site, [...first, 'key', 'import', '--yes', keys.accessKey, keys.secretKey]);
  await runTool([...first, 'key', 'allow', '--create-bucket', keys.accessKey]);
  return contenderOf('Garage', `http://${site.nodes[0].address}:${port}`, daemons);
}
