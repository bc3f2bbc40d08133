/** Other stores with their defaults, on one node, or on three that can lose one. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTool } from '#common/system/tools';
import {
  awaitSuccess,
  type Contender,
  type Daemon,
  type Node,
  type Site,
  startDaemon,
} from './nodes.ts';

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

/** One drive on a single node. Otherwise two on each, which MinIO codes as 3 + 3. */
export function startMinioNodes(site: Site, program: string, port = 9000): Promise<Contender> {
  const shared = site.nodes.flatMap((node) =>
    ['a', 'b'].map(
      (drive) => `${originOf(site, node, port)}${join(site.folder, node.name, drive)}`,
    ),
  );
  const drives = site.nodes.length === 1 ? [join(site.folder, 'drive')] : shared;
  // SSE-S3 needs a key.
  const env = { MINIO_KMS_SECRET_KEY: `bench:${Buffer.alloc(32, 1).toString('base64')}` };
  return startMinioOn(site, program, { port, drives, env });
}

const originOf = ({ tls }: Site, { address }: Node, port: number): string =>
  `${tls ? 'https' : 'http'}://${address}:${port}`;

interface MinioOptions {
  readonly port: number;
  readonly drives: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
}

export async function startMinioOn(
  site: Site,
  program: string,
  { port, drives, env: given, flags = [] }: MinioOptions,
): Promise<Contender> {
  const { tls } = site;
  const certificates = join(site.folder, 'certificates');
  fs.mkdirSync(join(certificates, 'CAs'), { recursive: true });
  if (tls !== undefined) {
    for (const name of ['public.crt', 'CAs/public.crt'])
      fs.copyFileSync(tls.certificateFile, join(certificates, name));
    fs.copyFileSync(tls.keyFile, join(certificates, 'private.key'));
  }
  const env = {
    MINIO_ROOT_USER: keys.accessKey,
    MINIO_ROOT_PASSWORD: keys.secretKey,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
    // Allows drives on the root file system.
    MINIO_CI_CD: 'on',
    ...given,
  };
  const server = [program, 'server', '--certs-dir', certificates, ...flags];
  const daemons = site.nodes.map((node) =>
    startDaemon(site, node, [...server, '--address', `${node.address}:${port}`, ...drives], env),
  );
  const endpoint = originOf(site, site.nodes[0], port);
  const trust = tls === undefined ? [] : ['--cacert', tls.certificateFile];
  await awaitSuccess(site, ['curl', '-fs', ...trust, `${endpoint}/minio/health/cluster`]);
  const minio = contenderOf('MinIO', endpoint, daemons);
  return { ...minio, access: { ...minio.access, caFile: tls?.certificateFile } };
}

/** One drive on the first node. */
export async function startRustfs(site: Site, program: string, port = 9000): Promise<Contender> {
  const [node] = site.nodes;
  const drive = join(site.folder, 'drive');
  fs.mkdirSync(drive, { recursive: true });
  const env = {
    RUSTFS_ACCESS_KEY: keys.accessKey,
    RUSTFS_SECRET_KEY: keys.secretKey,
    RUSTFS_CONSOLE_ENABLE: 'false',
    RUSTFS_CHECK_UPDATE: 'false',
  };
  const command = [program, '--address', `${node.address}:${port}`, drive];
  const daemon = startDaemon(site, node, command, env);
  const endpoint = `http://${node.address}:${port}`;
  await awaitSuccess(site, ['curl', '-fs', `${endpoint}/health/ready`]);
  return contenderOf('RustFS', endpoint, [daemon]);
}

/** A copy on each node. The first has the only master, filer and S3 gateway. Uses 20 ports. */
export async function startSeaweedNodes(
  site: Site,
  program: string,
  port = 8330,
): Promise<Contender> {
  const [first] = site.nodes;
  const identity = { name: 'bench', credentials: [keys], actions: ['Admin'] };
  fs.writeFileSync(join(site.folder, 's3.json'), JSON.stringify({ identities: [identity] }));
  // The ports differ between the nodes, because they also name sockets in /tmp.
  const portsOf = (part: string, at: number) => [
    `-${part}port=${port + at}`,
    `-${part}port.grpc=${port + 10 + at}`,
  ];
  site.running.defer(() => {
    const sockets = fs.globSync(`/tmp/seaweedfs-*-{${port}..${port + 19}}.sock`);
    for (const socket of sockets) fs.rmSync(socket, { force: true });
  });
  const master = `${first.address}:${port + 1}`;
  const server = [
    ...['server', '-volume.max=200', '-master.volumeSizeLimitMB=1024', '-filer', '-s3'],
    ...[`-master.defaultReplication=00${site.nodes.length - 1}`, '-s3.config=s3.json'],
    ...['-s3.port.iceberg=0', ...['s3.', 'master.', 'filer.', 'volume.'].flatMap(portsOf)],
  ];
  const daemons = site.nodes.map((node, at) => {
    const volume = [
      'volume',
      '-max=200',
      ...portsOf('', 3 + at),
      `-mserver=${master}.${port + 11}`,
    ];
    fs.mkdirSync(join(site.folder, node.name));
    const place = [`-ip=${node.address}`, `-ip.bind=${node.address}`, `-dir=${node.name}`];
    return startDaemon(site, node, [program, ...(node === first ? server : volume), ...place]);
  });
  const endpoint = `http://${first.address}:${port}`;
  await awaitSuccess(site, ['curl', '-s', endpoint]);
  await awaitSuccess(site, ['curl', '-fs', `http://${master}/dir/assign`]);
  return contenderOf('SeaweedFS', endpoint, daemons);
}

/** A copy on each node, encrypted between the nodes. */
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
replication_factor = ${site.nodes.length}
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
