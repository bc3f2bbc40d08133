/** How the blobs of an object are stored: their erasure code, or their class of disks. */
import type { BlobRef, Blobs } from '#quorum';
import type { DiskClass } from '#ring';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { Fields } from '../fields.ts';
import { storageClassField } from '../rows/storage-class.ts';
import { hasCode } from './coding-policies.ts';
import { type BlobLayout, disksForLength } from './layout-disks.ts';

/** The name of a container's system field. */
export const disksField = 'disks';

const disksOfStorageClass: ReadonlyMap<string, DiskClass> = new Map([
  ['EXPRESS_ONEZONE', 'ssd'],
  ['STANDARD_IA', 'hdd'],
  ['ONEZONE_IA', 'hdd'],
  ['GLACIER_IR', 'hdd'],
  ['GLACIER', 'hdd'],
  ['DEEP_ARCHIVE', 'hdd'],
]);

/** The object's storage class takes precedence over its container. */
export function chosenDisks(
  container: Pick<Container, 'system'>,
  system?: Fields,
): DiskClass | undefined {
  const own = container.system[disksField];
  const ofContainer = own === 'ssd' || own === 'hdd' ? own : undefined;
  return disksOfStorageClass.get(system?.[storageClassField] ?? '') ?? ofContainer;
}

/** The layout of a new object. Fails if its storage class needs more devices than there are. */
export const layoutFor = (
  { coding }: Pick<ObjectContext, 'coding'>,
  container: Container,
  system: Fields | undefined,
): BlobLayout => ({
  code: coding.codeFor(container.policy, system),
  disks: chosenDisks(container, system),
});

/** Always true for fragments, and while the cloud uses no classes. */
export function isOnDisks(
  { classes }: Pick<Blobs, 'classes'>,
  { id, length }: BlobRef,
  disks: DiskClass | undefined,
): boolean {
  const present = classes?.classOf(id);
  return present === undefined || present === disksForLength(disks, length);
}

/**
 * Whether a copy or a transition may keep the blob. Only a chosen class is a reason to rewrite it.
 */
export const hasLayout = (blobs: Pick<Blobs, 'classes'>, blob: BlobRef, layout: BlobLayout) =>
  hasCode(blob, layout.code) &&
  (layout.disks === undefined || isOnDisks(blobs, blob, layout.disks));
