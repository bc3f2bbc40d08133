/** The rules for imports, as data. docs/house-style.md §2 describes them. */
import { folderLayers } from './folder-layers.ts';

/** A module may import only modules of lower layers. */
const layerOf: Readonly<Record<string, number>> = {
  common: 0,
  ring: 1,
  wire: 1,
  csi: 1,
  quorum: 2,
  'storage-node': 3,
  replicator: 3,
  objects: 3,
  proxy: 3,
  'block-gateway': 3,
  shares: 3,
  'compute-hooks': 3,
  'core/identity': 3,
  'cloud/image': 3,
  'cloud/network': 3,
  'core/volume': 3,
  'core/secret': 3,
  'cloud/baremetal': 3,
  'cloud/orchestration': 3,
  'cloud/metering': 3,
  'cloud/alarm': 3,
  'cloud/balancer': 3,
  'cloud/billing': 3,
  'core/recovery': 3,
  'core/dashboard': 3,
  membership: 4,
  failover: 5,
  hosts: 5,
  'core/control': 6,
  server: 7,
  cli: 8,
};

/** The imports that are allowed within a layer. */
const buildsOn: Readonly<Record<string, string>> = {
  proxy: 'objects',
  replicator: 'objects',
  'cloud/balancer': 'cloud/network',
  'core/dashboard': 'core/identity',
};

/** The optional half. Only `server` and `cli`, which wire both halves, may import it. */
export const isOptional = (module: string): boolean =>
  /^(cloud|compute-hooks|hosts)(\/|$)/.test(module);

/** Shared by the services and the layers above them. Each may import `common` and lower ones. */
const sharedLayerOf: Readonly<Record<string, number>> = {
  'core/state': 0,
  'core/api': 1,
  'core/quotas': 1,
  'core/usage': 1,
  'core/schemas': 1,
  'core/disk-files': 2,
  'core/operations': 2,
  'core/journal': 2,
};

/**
 * What other modules may import besides `index.ts` and `settings.ts`, so that a command loads only
 * what it uses. A name that ends with a slash is a folder, and the empty name is the whole module.
 */
const publicFiles: Readonly<Record<string, readonly string[]>> = {
  'block-gateway': [
    'backup-stores/',
    'backups',
    'iscsi/iscsi',
    'repair',
    'volume-bytes',
    'volumes/read-point',
  ],
  'core/api': ['bounds', 'failures'],
  'cloud/baremetal': ['deploy-ramdisk'],
  'core/control': ['calls/'],
  'core/dashboard': [''],
  'core/disk-files': [''],
  'core/identity': ['federation/openid', 'follower'],
  'cloud/image': ['guest-image'],
  'cloud/network': ['host/members/index', 'machine/'],
  'core/recovery': [''],
  'core/schemas': [''],
  'core/secret': ['migrations/index', 'stored-keys'],
  'core/state': ['sqlite/client'],
  'core/volume': ['migrations/index', 'schedules/schedule'],
  common: [''],
  'compute-hooks': ['availability/index', 'drivers/container/quiesce', 'metadata/signal-router'],
  failover: [''],
  hosts: [''],
  membership: [''],
  objects: ['containers/shared-by-workers', 'failures', 'for-replicator', 'reading'],
  proxy: [
    'access/names/bind-stored',
    'authenticator',
    'request-log/',
    's3/access/account-number',
    's3/access/policy-document',
    's3/access/public-policy',
    's3/config/anonymous-policy',
    's3/config/tags',
    's3/iam/regions/shared-iam',
    's3/notify/targets/definition',
    's3/own-client',
    's3/replication/replica-copies',
    's3/request/bucket-name',
    'traffic',
  ],
  quorum: ['control-records'],
  replicator: ['backup/', 'feed/', 'foreign/', 'regions/', 'verify/index'],
  server: [''],
  'storage-node': ['index/process/serve-index'],
  wire: ['operator/', 'rpc/', 'slices'],
};

/** Whether other modules may import `#path`. */
export function isPublic(path: string): boolean {
  const module = moduleOf(path);
  const file = path.slice(module.length + 1);
  if (file === '' || /(^|\/)settings$/.test(file)) return true;
  return (publicFiles[module] ?? []).some((name) =>
    name === '' || name.endsWith('/') ? file.startsWith(name) : file === name,
  );
}

export const unrestricted: ReadonlySet<string> = new Set(['test', 'bench', 'tools']);

const isService = (module: string) => module === 'compute-hooks' || /^(cloud|core)\//.test(module);

/** Each folder of `cloud/` and `core/` is a module. */
export function moduleOf(path: string): string {
  const [first = '', second = ''] = path.split('/');
  return first === 'cloud' || first === 'core' ? `${first}/${second}` : first;
}

/** Why `module` may not import `other`, or undefined when it may. */
export function refusal(
  module: string,
  other: string,
  options: { readonly test: boolean },
): string | undefined {
  // `pileus bench` is a command.
  if (module === other || unrestricted.has(module) || (module === 'cli' && other === 'bench'))
    return undefined;
  const own = sharedLayerOf[module] ?? layerOf[module];
  const theirs = sharedLayerOf[other] ?? layerOf[other];
  if (theirs === undefined || own === undefined)
    return `${other} is in no layer that ${module} may import`;
  if (isOptional(other) && !isOptional(module) && !['server', 'cli'].includes(module))
    return `${module} belongs to the storage half, and may not import ${other}`;
  // A test may run its module on real neighbors.
  if (options.test || buildsOn[module] === other) return undefined;
  const isAllowed =
    module in sharedLayerOf
      ? other === 'common' || (other in sharedLayerOf && theirs < own)
      : other in sharedLayerOf
        ? isService(module) || own > 3
        : theirs < own;
  return isAllowed ? undefined : `${module} may not import ${other}`;
}

/** Why one source file may not import another of its module, even for a type. */
export function folderRefusal(path: string, imported: string): string | undefined {
  const module = moduleOf(path);
  const layers = folderLayers[module];
  if (layers === undefined || moduleOf(imported) !== module) return undefined;
  // Settings are declarations, which every folder reads.
  if (imported === `${module}/settings.ts`) return undefined;
  const folderOf = (file: string) => /^([^/]+)\//.exec(file.slice(module.length + 1))?.[1] ?? '.';
  const [own, other] = [folderOf(path), folderOf(imported)];
  const rankOf = (folder: string) => layers.findIndex((layer) => layer.includes(folder));
  if (rankOf(own) < 0) return `${module}/${own} is in no layer: add it to folder-layers.ts`;
  if (own === other || rankOf(own) < rankOf(other)) return undefined;
  return `${module}/${own} may not import ${module}/${other}`;
}
