/** The layout of a blob, and the class of disks that its length selects. */
import type { Code } from '#quorum';
import type { DiskClass } from '#ring';

export interface BlobLayout {
  /** Small bodies are replicated instead. */
  readonly code?: Code | undefined;
  /** If absent, the blob's size selects the class. */
  readonly disks?: DiskClass | undefined;
}

/** A hard disk needs about as long for a seek as for reading this much. */
const largeBytesMin = 1024 * 1024;

export const disksForLength = (disks: DiskClass | undefined, length: number): DiskClass =>
  disks ?? (length >= largeBytesMin ? 'hdd' : 'ssd');
