/** Adds up what the folders below a prefix hold, one page of versions at a time. */
import type { Container, ContainerService } from './container-service.ts';

export interface FolderUsage {
  /** Equal to the prefix for the objects that are in no folder below it. */
  readonly folder: string;
  objects: number;
  bytes: number;
  /** Noncurrent versions, without delete markers. */
  versions: number;
  version_bytes: number;
}

export interface UsagePosition {
  readonly nameMarker: string;
  readonly versionMarker: string;
}

const pageMax = 5_000;

/** A folder can continue on the next page. */
export async function readFolderUsage(
  containers: Pick<ContainerService, 'listVersions'>,
  container: Container,
  { prefix, after }: { readonly prefix: string; readonly after?: UsagePosition | undefined },
): Promise<{ folders: FolderUsage[]; next: UsagePosition | undefined }> {
  const { entries, more } = await containers.listVersions(container, {
    prefix,
    ...after,
    limit: pageMax,
  });
  const folders = new Map<string, FolderUsage>();
  let last: UsagePosition | undefined;
  for (const entry of entries) {
    if (entry.prefix !== undefined) continue;
    const { name, size, isLatest, isDeleteMarker, position } = entry;
    last = { nameMarker: name, versionMarker: position };
    if (isDeleteMarker) continue;
    const folder = name.slice(0, name.indexOf('/', prefix.length) + 1) || prefix;
    const usage = folders.get(folder) ?? {
      folder,
      objects: 0,
      bytes: 0,
      versions: 0,
      version_bytes: 0,
    };
    folders.set(folder, usage);
    usage[isLatest ? 'objects' : 'versions'] += 1;
    usage[isLatest ? 'bytes' : 'version_bytes'] += size;
  }
  return { folders: [...folders.values()], next: more ? last : undefined };
}
