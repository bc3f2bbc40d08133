/** Reads, empties and deletes versioned containers on full disks, which must free space. */
import type { VirtualClock } from '#common';
import type { ObjectService } from '#objects';
import { blobBytesOn, whileFull } from '../simulation/full-disks.ts';
import type { Machine } from '../simulation/machine.ts';
import type { Contents } from './contents.ts';
import { versionsIn } from './listings.ts';
import type { ModelContainer } from './model-container.ts';
import { settings } from './object-api-node.ts';
import type { ObjectChecks } from './object-checks.ts';
import { account } from './object-clients.ts';
import { readObject } from './read-object.ts';

export interface EmptyingParts {
  readonly time: VirtualClock;
  readonly machines: readonly Machine[];
  readonly checks: ObjectChecks;
  readonly contents: Contents;
  readonly note: (what: string) => void;
  readonly report: (violation: string) => void;
}

/** The blobs of multipart uploads wait for the deletion delay twice. */
const garbageMs = 2 * settings.blobDeleteDelayMs + 60_000;

export async function emptyWhileFull(
  parts: EmptyingParts,
  boxes: readonly ModelContainer[],
): Promise<void> {
  const { time, machines, checks, report } = parts;
  await whileFull(parts, async () => {
    const before = await blobBytesOn(machines);
    let deleted = 0;
    for (const [at, box] of boxes.entries())
      await checks.by(`${box.name}, on full disks`, async (service) => {
        deleted += await empty(parts, service, { box, byName: at % 2 === 0 });
      });
    await time.sleep(garbageMs);
    const freed = before - (await blobBytesOn(machines));
    if (freed < deleted) report(`deleting ${deleted} bytes on full disks freed ${freed}`);
  });
}

/** Returns the size of the deleted versions that had blobs. */
async function empty(
  { contents, report }: EmptyingParts,
  service: ObjectService,
  { box, byName }: { readonly box: ModelContainer; readonly byName: boolean },
): Promise<number> {
  const container = await service.containers.open(account, box.name);
  const list = () => versionsIn(service, container, { limit: 10 });
  for (const [name, [latest]] of byName ? await list() : [])
    if (latest?.isDeleteMarker === false) await service.objects.delete({ container, name });
  let bytes = 0;
  for (const [name, versions] of await list())
    for (const { versionId, isDeleteMarker, size } of versions) {
      const result = await readObject(service, contents, { container, name }, { versionId });
      if ('wrong' in result || (result.write === undefined) !== isDeleteMarker)
        report(`${box.name}/${name}: version ${versionId} cannot be read on full disks`);
      await service.objects.delete({ container, name }, { versionId });
      if (size > settings.inlineBytesMax) bytes += size;
    }
  await service.containers.delete(account, box.name);
  return bytes;
}
