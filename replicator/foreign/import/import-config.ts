/** Starts, changes and ends an import. The container's row alone decides whether one is active. */
import { randomHex } from '#common';
import {
  type Container,
  type ContainerChange,
  type ContainerName,
  type ContainerService,
  type Fields,
  hasImport,
  importField,
  importingField,
  importRefused,
  isImporting,
  keepsLocks,
  type ObjectContext,
  regionsOf,
  type SourceBucket,
  type StartImportRequest,
  versioningOf,
  withVersioning,
} from '#objects';
import { configOf, type ImportConfig } from '#objects/for-replicator';

export function withConfig(
  { [importingField]: _, ...system }: Fields,
  config: ImportConfig,
): Fields {
  return {
    ...system,
    [importField]: JSON.stringify(config),
    ...(config.state === 'active' && { [importingField]: config.id }),
  };
}

/** Repeating the start of an active import only changes its options. */
export function planStart(
  { random }: ObjectContext,
  present: Container,
  request: StartImportRequest & { readonly found: SourceBucket },
): ContainerChange {
  const { name, source, bucket } = request;
  const isUndeclared = request.hasVersions === true && request.found.versioning === 'off';
  const found: SourceBucket = isUndeclared
    ? { ...request.found, versioning: 'suspended' }
    : request.found;
  const last = hasImport(present) ? configOf(present) : undefined;
  const running = isImporting(present) ? last : undefined;
  if (regionsOf(present) !== undefined)
    throw importRefused(
      `Container ${name} has copies in other regions. Import into a container of one region`,
    );
  if (running && (running.source !== source || running.bucket !== bucket))
    throw importRefused(
      `Container ${name} is being imported from ${running.source}:${running.bucket}. Wait for that import, or cancel it`,
    );
  if (last && !running && !request.again)
    throw importRefused(
      `An import into container ${name} was already ${last.state}. Another one restores objects that were deleted since, and overwrites earlier copies whose keys its source has; add --again to accept that`,
    );
  const config: ImportConfig = {
    ...running,
    id: running?.id ?? randomHex(random, 6),
    source,
    bucket,
    state: 'active',
    hasVersions: running?.hasVersions ?? found.versioning !== 'off',
    bytesPerSecond: request.bytesPerSecond ?? running?.bytesPerSecond ?? 0,
    follows: request.follows ?? running?.follows ?? false,
  };
  if (running) return { system: withConfig(present.system, config) };
  const system = withConfig({ ...found.system, ...present.system }, config);
  const inherited = versioningOf(present) === 'off' ? found.versioning : 'off';
  // Also if the source has suspended versioning, since locks need it.
  const state = keepsLocks(found.system) ? 'enabled' : inherited;
  return {
    metadata: { ...found.metadata, ...present.metadata },
    system: state === 'off' ? system : withVersioning(system, state),
  };
}

export async function changeConfig(
  containers: ContainerService,
  { account, name }: ContainerName,
  change: (config: ImportConfig) => ImportConfig,
): Promise<Container> {
  const apply = (present: Container) => {
    if (!isImporting(present))
      throw importRefused(`Container ${name} is not being imported. See \`bucket import status\``);
    return { system: withConfig(present.system, change(configOf(present))) };
  };
  // The images of a restored cloud are imported too.
  const options = { frees: true, isOwner: true };
  return await containers.update(await containers.open(account, name), apply, options);
}
