/**
 * Keeps whatever copies a bucket outwards from writing imported versions back into their source.
 *
 * A store may have several addresses, so the decision rests on what the two stores hold:
 *
 * 1. A destination that has the version, as the source had it, needs nothing.
 * 2. If it lacks the version, and the source still has it afterwards, the destination is another
 *    store.
 * 3. If both lack the version, the source has deleted or replaced it, and so will the import.
 *
 * Once the import has ended, nothing is read back, and the source may be gone. A destination that
 * lacks a version then gets it.
 */
import { Failure } from '#common';
import type { Container } from '../containers/container-service.ts';
import { readContainer } from '../containers/read-container-row.ts';
import type { ObjectInfo } from '../object-service.ts';
import type { AtDestination, Destination, ObjectService } from '../object-store.ts';
import { isImported } from '../versions/history.ts';
import { hasImport, isImporting } from './import-service.ts';
import { listedDigest, originOf } from './origin.ts';

/**
 * A client's change removes the mark of origin, but not a version's order. The `null` version has
 * no such order if it was imported without versioning, so it may always have been imported.
 */
export function mayBeImported(container: Container, info: ObjectInfo, order: string): boolean {
  if (isImported(order)) return true;
  if (originOf(info) !== undefined) return true;
  return hasImport(container) && (info.versionId ?? 'null') === 'null';
}

export async function findAtDestination(
  { internals }: Pick<ObjectService, 'internals'>,
  { container: known, info }: { readonly container: Container; readonly info: ObjectInfo },
  destination: Destination,
): Promise<AtDestination> {
  const isThere = await destination.hasVersion();
  if (isThere === true) return 'present';
  // The caller may have read the container before the import began.
  const container = await readContainer(internals.context, known);
  if (container === undefined || !hasImport(container)) return 'absent';
  const [{ ActiveImport }, { historyOf }, host] = await Promise.all([
    import('./active-import.ts'),
    import('./source-keys.ts'),
    internals.importHost(),
  ]);
  const last = new ActiveImport({ context: internals.context, host }, container);
  const origin = originOf(info);
  // A container records the source of its last import only.
  const isOfEarlier = origin !== undefined && origin.importId !== last.config.id;
  if (!isOfEarlier && destination.bucket !== last.config.bucket) return 'absent';
  if (isThere === undefined) return 'unknown';
  if (origin === undefined || isOfEarlier || !isImporting(container)) return 'absent';
  const history = await last.ifActive(() => historyOf(last, info.name));
  const isKept = history?.some((version) => listedDigest(version) === origin.listed) ?? true;
  return isKept ? 'absent' : 'withdrawn';
}

/**
 * Keeps the name in the backlog. The failure is reported, since a stalled import prolongs the wait.
 */
export const withdrawnAtSource = (name: string): Failure =>
  new Failure(
    'busy',
    'import-source-changed',
    `The source of the import has deleted or replaced a version of ${name}, which is therefore not sent. Wait until the import has applied that change, or has ended`,
  );
