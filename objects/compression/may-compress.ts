/** Which objects may be compressed, unless they are encrypted. */
import type { Container } from '../containers/container-service.ts';
import { isInternal } from '../containers/internal-container.ts';
import type { ObjectContext } from '../context.ts';

/**
 * A volume shares the blobs of a raw disk image only if it can read them directly. Swift's clients
 * store the segments of a large object below the object's name.
 */
export const isRawDiskName = (name: string): boolean => /\.(raw|img|iso)(\/|$)/i.test(name);

export function mayCompress(
  { settings, allReadCompressed }: Pick<ObjectContext, 'settings' | 'allReadCompressed'>,
  { container, name }: { readonly container: Pick<Container, 'system'>; readonly name: string },
): boolean {
  if (!settings.compression || allReadCompressed?.() !== true) return false;
  return !isInternal(container) && !isRawDiskName(name);
}
