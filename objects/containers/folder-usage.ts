/** Adds up what the folders below a prefix hold, one page of versions at a time. */
import { inParallel, isFailure } from '#common';
import type { UploadRef, UploadService } from '../uploads/upload-service.ts';
import type { Container, ContainerService } from './container-service.ts';

export interface FolderUsage {
  /** Equal to the prefix for the objects that are in no folder below it. */
  readonly folder: string;
  objects: number;
  bytes: number;
  /** Noncurrent versions, without delete markers. */
  versions: number;
  version_bytes: number;
  /** Unfinished multipart uploads. Both are absent if there are none. */
  uploads?: number;
  upload_bytes?: number;
  /** What compression saves in one copy of objects and versions. Absent if none is compressed. */
  saved_bytes?: number;
}

export interface UsagePosition {
  readonly nameMarker: string;
  readonly versionMarker: string;
}

interface Parts {
  readonly containers: Pick<ContainerService, 'listVersions'>;
  readonly uploads: Pick<UploadService, 'list' | 'listParts'>;
}

const pageMax = 5_000;
const uploadsPageMax = 1_000;
const readsInFlightMax = 8;

/** A folder can continue on the next page. A page has the uploads of its range of names. */
export async function readFolderUsage(
  { containers, uploads }: Parts,
  container: Container,
  { prefix, after }: { readonly prefix: string; readonly after?: UsagePosition | undefined },
): Promise<{ folders: FolderUsage[]; next: UsagePosition | undefined }> {
  const { entries, more } = await containers.listVersions(container, {
    prefix,
    ...after,
    limit: pageMax,
  });
  const folders = new Map<string, FolderUsage>();
  const usageOf = (name: string): FolderUsage => {
    const folder = name.slice(0, name.indexOf('/', prefix.length) + 1) || prefix;
    const none = { folder, objects: 0, bytes: 0, versions: 0, version_bytes: 0 };
    return folders.getOrInsertComputed(folder, () => none);
  };
  let last: UsagePosition | undefined;
  for (const entry of entries) {
    if (entry.prefix !== undefined) continue;
    const { name, size, isLatest, isDeleteMarker, position, savedBytes } = entry;
    last = { nameMarker: name, versionMarker: position };
    if (isDeleteMarker) continue;
    const usage = usageOf(name);
    usage[isLatest ? 'objects' : 'versions'] += 1;
    usage[isLatest ? 'bytes' : 'version_bytes'] += size;
    if (savedBytes !== undefined) usage.saved_bytes = (usage.saved_bytes ?? 0) + savedBytes;
  }
  const next = more ? last : undefined;
  const range = { prefix, after: after?.nameMarker ?? '', through: next?.nameMarker };
  for await (const page of uploadsIn(uploads, container, range))
    await inParallel(page, readsInFlightMax, async (upload) => {
      const bytes = await findBytes(uploads, upload);
      if (bytes === undefined) return;
      const usage = usageOf(upload.name);
      usage.uploads = (usage.uploads ?? 0) + 1;
      usage.upload_bytes = (usage.upload_bytes ?? 0) + bytes;
    });
  return { folders: [...folders.values()], next };
}

async function* uploadsIn(
  uploads: Parts['uploads'],
  container: Container,
  { prefix, after, through }: { prefix: string; after: string; through: string | undefined },
): AsyncGenerator<UploadRef[]> {
  const isWithin = ({ name }: UploadRef) =>
    through === undefined || Buffer.compare(Buffer.from(name), Buffer.from(through)) <= 0;
  for (let markers = { nameMarker: after, uploadIdMarker: '' }; ;) {
    const page = await uploads.list(container, { prefix, ...markers, limit: uploadsPageMax });
    const refs = page.entries.flatMap((one) =>
      one.prefix === undefined ? { container, name: one.name, uploadId: one.uploadId } : [],
    );
    yield refs.filter(isWithin);
    const last = refs.at(-1);
    if (!page.more || last === undefined || !isWithin(last)) return;
    markers = { nameMarker: last.name, uploadIdMarker: last.uploadId };
  }
}

/** Undefined if the upload has ended meanwhile. */
async function findBytes(uploads: Parts['uploads'], upload: UploadRef) {
  let bytes = 0;
  try {
    for (let marker = 0, more = true; more;) {
      const page = await uploads.listParts(upload, { marker, limit: uploadsPageMax });
      for (const { size } of page.entries) bytes += size;
      marker = page.entries.at(-1)?.number ?? marker;
      ({ more } = page);
    }
    return bytes;
  } catch (error) {
    if (isFailure(error) && error.code === 'upload-missing') return undefined;
    throw error;
  }
}
