/** Translates `minio server` and its environment into `pileus up` and the variables of Pileus. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { isWildcard } from '#membership/ports';
import { inspectDrives } from './drives.ts';
import { MinioVariables, refusal, translateVariables } from './variables.ts';

export interface ServerOptions {
  readonly address?: string;
  readonly consoleAddress?: string;
  readonly certsDir?: string;
  readonly quiet?: boolean;
  readonly json?: boolean;
  readonly masterKey?: string;
  readonly withoutMasterKey?: boolean;
}

export interface UpCommand {
  readonly args: readonly string[];
  /** Only the variables that the environment does not have. */
  readonly variables: NodeJS.ProcessEnv;
  /** These folders must exist before the start. */
  readonly devices: readonly string[];
  readonly warnings: readonly string[];
  readonly isFirstStart: boolean;
}

/** For Swift, the OpenStack APIs and NBD. Applications that share the network often use 8080. */
const portBase = '9080';

export function translateServer(
  patterns: readonly string[],
  options: ServerOptions,
  env: NodeJS.ProcessEnv,
): UpCommand {
  const minio = new MinioVariables(env);
  const listed = minio.get('MINIO_VOLUMES', 'MINIO_DATA_DIR')?.split(/\s+/) ?? [];
  const drives = inspectDrives(patterns.length > 0 ? patterns : listed);
  const addressIn = (name: string, portName: string) =>
    minio.get(name) ?? minio.get(portName)?.replace(/^/, ':');
  const s3Address = addressIn('MINIO_ADDRESS', 'MINIO_API_PORT_NUMBER');
  const consoleAddress = addressIn('MINIO_CONSOLE_ADDRESS', 'MINIO_CONSOLE_PORT_NUMBER');
  const s3 = parseAddress('--address', options.address ?? s3Address ?? ':9000');
  const dashboard = parseAddress(
    '--console-address',
    options.consoleAddress ?? consoleAddress ?? `:${s3.port + 1}`,
  );
  const isFirstStart = !fs.existsSync(join(drives.data, 'pileus.json'));
  const firstKind = drives.minio === undefined ? 'new' : 'minio';
  const hasRoot = !isFirstStart || options.masterKey !== undefined;
  const { variables, warnings } = translateVariables(minio, hasRoot ? 'stored' : firstKind);
  // Every listener has the same host, and the dashboard must not be more exposed than was asked.
  const isNarrower = !isWildcard(dashboard.host) && dashboard.host !== s3.host;
  const all = {
    ...variables,
    ...certificatesIn(options.certsDir ?? join(env.HOME ?? '/', '.minio/certs')),
    ...(isNarrower && { PILEUS_API_DASHBOARD: 'false' }),
    PILEUS_BUCKETS: [variables.PILEUS_BUCKETS ?? [], drives.buckets].flat().join(','),
    PILEUS_EVERY_START: 'yes',
    PILEUS_S3_FOLLOWS_MINIO: 'true',
    PILEUS_MIGRATE_FROM: drives.minio,
    PILEUS_API_S3_PORT: String(s3.port),
    PILEUS_API_DASHBOARD_PORT: String(dashboard.port),
    PILEUS_HOST: s3.host,
    ...(isFirstStart && { PILEUS_PORT_BASE: portBase, PILEUS_ONLY: 'storage' }),
    // A first start may have been interrupted before it built the ring.
    ...(!fs.existsSync(join(drives.data, 'ring', 'map.json')) && {
      PILEUS_CLOUD_DEVICES: env.PILEUS_REPLICAS ?? '1',
    }),
  };
  const isNew = ([name, value]: [string, unknown]) => value && !env[name] && !env[`${name}_FILE`];
  const unused = [...minio.unused(), ...minio.namesFrom('RUSTFS_')];
  return {
    args: [
      ...['up', '--foreground', '--data', drives.data],
      ...drives.devices.flatMap((path) => ['--device', path]),
      ...(options.masterKey === undefined ? [] : ['--master-key', options.masterKey]),
      ...(options.withoutMasterKey === true ? ['--without-master-key'] : []),
      ...(options.quiet || options.json ? ['--summary', options.quiet ? 'none' : 'json'] : []),
    ],
    variables: Object.fromEntries(Object.entries(all).filter(isNew)),
    devices: drives.devices,
    isFirstStart,
    warnings: [
      ...drives.warnings,
      ...warnings,
      ...(isNarrower
        ? ['The dashboard is off: --console-address needs the host of --address.']
        : []),
      ...unused.map((name) => `${name} has no equivalent in Pileus, and is ignored.`),
    ],
  };
}

function parseAddress(option: string, text: string): { host: string; port: number } {
  const [, bracketed, plain, digits] = /^(?:\[([\da-f:]+)\]|([\w.-]*)):(\d+)$/i.exec(text) ?? [];
  const port = Number(digits);
  if (port >= 1 && port <= 65_535) return { host: bracketed ?? (plain || everyAddress()), port };
  throw refusal(`${option} ${text} is not an address. Use HOST:PORT or :PORT`);
}

/** `::` takes IPv4 too. The file is absent if the kernel has no IPv6. */
const everyAddress = (): string => (fs.existsSync('/proc/net/if_inet6') ? '::' : '0.0.0.0');

/** MinIO serves HTTPS if it finds these two files. */
function certificatesIn(folder: string): NodeJS.ProcessEnv {
  const [certificate, key] = [join(folder, 'public.crt'), join(folder, 'private.key')];
  if (!fs.existsSync(certificate)) return {};
  return {
    PILEUS_API_TLS: 'true',
    PILEUS_API_CERTIFICATE_FILE: certificate,
    PILEUS_API_KEY_FILE: key,
  };
}
