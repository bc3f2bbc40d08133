/** Marks copies that no client has changed. An import replaces or removes only such copies. */
import { hash } from 'node:crypto';
import type { Fields } from '../fields.ts';
import type { ObjectInfo } from '../object-service.ts';
import type { SourceVersion } from './import-service.ts';

export const originField = 'imported';
/** When the copy was stored. A version's own time and ID are the source's. */
const importedAtField = 'imported-at';
/** The time in the order of every imported version, which ranks it below all others. */
export const importedOrderUs = 1;

/** The import of a backup has an ID with this prefix. */
export const restoreIdPrefix = 'restore-';

export const isRestoreId = (importId: string): boolean => importId.startsWith(restoreIdPrefix);

/** What a restore has brought back counts as a client's write for every other import. */
export function isReplaceable(info: ObjectInfo, byImportId: string): boolean {
  const { importId } = originOf(info) ?? {};
  return importId !== undefined && (importId === byImportId || !isRestoreId(importId));
}

export interface Origin {
  readonly importId: string;
  /** Digests of the source's listing entry, content and fields when it was copied. */
  readonly listed: string;
  readonly content: string;
  readonly fields: string;
}

const digest = (...values: unknown[]) => hash('sha256', JSON.stringify(values)).slice(0, 16);

export const listedDigest = ({ versionId, etag, size, modifiedUs }: SourceVersion): string =>
  // Only the `null` version can be replaced.
  versionId === 'null' ? digest(etag, size, modifiedUs) : digest(versionId);

export function originFor(importId: string, version: SourceVersion, info: ObjectInfo): Origin {
  const maps = [info.metadata, info.headers, info.system].map((map) => Object.entries(map).sort());
  return {
    importId,
    listed: listedDigest(version),
    content: digest(info.kind, info.etag, info.size),
    fields: digest(info.contentType, info.deleteAtS, maps),
  };
}

/** The mark includes the object's time, so it is void on a client's copy that inherited it. */
export function withOrigin(
  info: ObjectInfo,
  { importId, listed, content, fields }: Origin,
  importedUs: number | undefined,
): ObjectInfo {
  const mark = [importId, listed, content, fields, info.modifiedUs].join(' ');
  const time = importedUs === undefined ? {} : { [importedAtField]: String(importedUs) };
  return { ...info, system: { ...info.system, ...time, [originField]: mark } };
}

/** Undefined also for a copy that release 0.5.0 or earlier stored. */
export function importedTimeUs({ system }: ObjectInfo): number | undefined {
  return system[importedAtField] === undefined ? undefined : Number(system[importedAtField]);
}

export function originOf({ system, modifiedUs }: ObjectInfo): Origin | undefined {
  const [importId = '', listed = '', content = '', fields = '', timeUs] =
    system[originField]?.split(' ') ?? [];
  return timeUs === String(modifiedUs) ? { importId, listed, content, fields } : undefined;
}

export function withoutOrigin({ [originField]: _, ...system }: Fields = {}): Fields {
  return system;
}
