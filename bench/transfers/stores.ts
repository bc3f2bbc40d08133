/** Starts Pileus and MinIO in the layouts that the transfer benchmark compares. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { Failure } from '#common';
import { runTool } from '#common/system/tools';
import type { Certificate } from '../cluster/nodes.ts';
import { thisMachine } from '../cluster/nodes.ts';
import { startMinioOn } from '../cluster/peers.ts';
import { startMembers } from '../scale/local-members.ts';
import { BenchCloud } from '../scale/stores/bench-cloud.ts';
import type { S3Access } from './clients.ts';

/**
 * - `single`: one replica, against MinIO on one drive.
 * - `replicated`: three replicas, against MinIO with 2 + 2 on four drives.
 * - `erasure`: 2 + 2 on four devices, in both stores.
 * - `cluster`: three members with a replica each, against MinIO as for `erasure`. In a container,
 *   MinIO refuses nodes on loopback addresses.
 */
export type Layout = 'single' | 'replicated' | 'erasure' | 'cluster';

export interface StoreOptions {
  readonly layout: Layout;
  readonly tls: Certificate | undefined;
  /** Also serves SFTP there. */
  readonly sftpPort?: number | undefined;
  readonly folder: string;
  /** A store uses up to 300 ports. */
  readonly portBase: number;
  /** Takes what must be stopped, before it is started. */
  readonly running: AsyncDisposableStack;
}

export interface Store {
  readonly access: S3Access;
  /** Their descendants belong to the store too. */
  pids(): number[];
  loseDrive(): Promise<void>;
}

export interface PileusOptions extends StoreOptions {
  readonly launcher: string;
  readonly workers: number | undefined;
}

const codedClass = 'STANDARD_IA';

export async function startPileus(options: PileusOptions): Promise<Store> {
  const { layout, tls, sftpPort, folder, portBase, launcher, workers, running } = options;
  const cloudAt = (at: number) =>
    new BenchCloud({ data: join(folder, `m${at + 1}`), portBase: portBase + 100 * at, launcher });
  const first = cloudAt(0);
  const others = layout === 'cluster' ? [cloudAt(1), cloudAt(2)] : [];
  const clouds = [first, ...others];
  for (const cloud of clouds) running.defer(() => cloud.kill());
  const settings = {
    cloud: { workers, replicas: layout === 'single' ? 1 : 3 },
    api: {
      ...(tls && { tls: true, ...tls, publicCaFile: tls.certificateFile }),
      ...(sftpPort && { sftp: true, sftpPort }),
    },
    proxy: { erasurePolicies: 'coded=2+2', classPolicies: `${codedClass}=coded` },
  };
  if (layout === 'cluster') {
    const members = [first.data, ...others.map(({ data }) => data)] as const;
    fs.mkdirSync(folder);
    await startMembers(members, portBase, { launcher, cloud: settings.cloud });
  } else first.configure(settings);
  const { endpoints, s3 } = await first.up();
  return {
    access: {
      endpoint: endpoints.s3,
      accessKey: s3.access_key,
      secretKey: s3.secret_key,
      caFile: tls?.certificateFile,
      sftpPort,
      storageClass: layout === 'erasure' ? codedClass : undefined,
    },
    pids: () => clouds.flatMap((cloud) => cloud.pids()),
    loseDrive: async () => void (await first.command('disk', 'stop', 'd1')),
  };
}

export function findProgram(name: string, folder: string | undefined, bench = 'transfers'): string {
  const folders = [...(folder === undefined ? [] : [folder]), ...`${process.env.PATH}`.split(':')];
  const found = folders.map((one) => resolve(one, name)).find((path) => fs.existsSync(path));
  if (found !== undefined) return found;
  const message = `The program ${name} is missing. Install it as \`pileus bench ${bench} --help\` shows, or leave out its rows with --only`;
  throw new Failure('missing', 'bench-program', message);
}

/** Without `disks`, its drives are in its folder. */
export async function startMinio(
  program: string,
  options: StoreOptions,
  disks: readonly string[] = [],
): Promise<Store> {
  const { layout, tls, sftpPort, folder, portBase, running } = options;
  const driveAt = (at: number) => disks[at] ?? join(folder, `d${at + 1}`);
  const drives = (layout === 'single' ? [0] : [0, 1, 2, 3]).map(driveAt);
  // After a restart, its scanner would read the small objects into the emptied page cache.
  const env = disks.length > 0 ? { _MINIO_SCANNER: 'off' } : {};
  const site = { nodes: thisMachine, folder, running, tls };
  const hostKey = `${folder}-host-key`;
  if (sftpPort) await runTool(['ssh-keygen', '-q', '-t', 'ecdsa', '-N', '', '-f', hostKey]);
  const sftp = [`--sftp=address=127.0.0.1:${sftpPort}`, `--sftp=ssh-private-key=${hostKey}`];
  const minio = { port: portBase, drives, env, flags: sftpPort ? sftp : [] };
  const { access, pids } = await startMinioOn(site, program, minio);
  return {
    access: { ...access, sftpPort },
    pids,
    // MinIO would format and refill an empty folder, so a file takes its place.
    loseDrive: async () => {
      fs.renameSync(driveAt(0), join(folder, 'lost'));
      fs.writeFileSync(driveAt(0), '');
    },
  };
}

/** A self-signed certificate for the addresses of `nodes`. */
export async function createCertificate(folder: string, nodes = thisMachine): Promise<Certificate> {
  const names = [...nodes.map(({ address }) => `IP:${address}`), 'DNS:localhost'];
  const [certificateFile, keyFile] = [join(folder, 'tls.crt'), join(folder, 'tls.key')];
  await runTool([
    ...['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256'],
    ...['-nodes', '-subj', '/CN=127.0.0.1', '-addext', `subjectAltName=${names}`],
    ...['-days', '90', '-keyout', keyFile, '-out', certificateFile],
  ]);
  return { certificateFile, keyFile };
}
