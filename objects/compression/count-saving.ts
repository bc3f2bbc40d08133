/** What compression saves in a container. No counter has it, so the rows are read. */
import type { Container, ContainerService } from '../containers/container-service.ts';

export interface CompressionSaving {
  /** The number of the objects and versions that were counted, and their size. */
  readonly objects: number;
  readonly bytes: number;
  /** The bytes that compression saves in one copy of the counted objects. */
  readonly saved_bytes: number;
  /** False if the container has more objects than were counted. */
  readonly is_complete: boolean;
}

/** One page. `readFolderUsage` counts a container of any size. */
const countedMax = 5_000;

export async function countSaving(
  containers: Pick<ContainerService, 'listVersions'>,
  container: Container,
): Promise<CompressionSaving> {
  const { entries, more } = await containers.listVersions(container, { limit: countedMax });
  const sum = { objects: 0, bytes: 0, saved_bytes: 0, is_complete: !more };
  for (const entry of entries) {
    if (entry.prefix !== undefined || entry.isDeleteMarker) continue;
    sum.objects += 1;
    sum.bytes += entry.size;
    sum.saved_bytes += entry.savedBytes ?? 0;
  }
  return sum;
}
