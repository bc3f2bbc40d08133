/** Synchronous reads of a blob, from the replica that ordinary reads keep in the page cache. */
import type { BlobKey } from '#wire';
import type { LocalBlob } from '../blobs.ts';
import type { Core } from '../core.ts';
import { readOrder } from '../gather.ts';
import type { Replica } from '../replica.ts';
import type { BlobPlaces } from './blob-places.ts';

export class LocalReplica implements LocalBlob {
  private readonly core: Core;
  private readonly places: BlobPlaces;
  private readonly id: string;
  /** Where the last read succeeded. Any device with a verified copy may serve the next read. */
  private last: { readonly replica: Replica; readonly key: BlobKey } | undefined;

  constructor(core: Core, places: BlobPlaces, id: string) {
    this.core = core;
    this.places = places;
    this.id = id;
  }

  readNow(offset: number, length: number): Buffer | undefined {
    const place = this.last ?? this.choose();
    const bytes = place?.replica.readBlobNow(place.key, offset, length);
    this.last = bytes === undefined ? undefined : place;
    return bytes;
  }

  private choose(): LocalReplica['last'] {
    const [key] = this.places.of(this.id);
    const [replica] = readOrder(this.core.ownersOf(key.hash), key.hash, 'blob', {
      prefersLocal: true,
    });
    return replica && { replica, key };
  }
}
