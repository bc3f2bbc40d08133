/** The parts that all import methods share. */
import type { DeclaredFormats } from '../content/ingest.ts';
import type { ImageCore, Tx } from '../core.ts';
import type { ImageRecord } from '../images/records.ts';

export interface ImportProgress {
  readonly signal: AbortSignal;
  progress(done: number, total: number, unit?: string): void;
  /** Ends the task in the transaction that activates the image, so both change together. */
  succeeded(tx: Tx): Promise<void>;
}

/** Whether to decompress the data. An image can declare that it is meant to be compressed. */
export const shouldDecompress = (core: ImageCore, image: ImageRecord): boolean =>
  core.settings.decompress && image.disk_format !== null && image.container_format !== 'compressed';

export const declaredFormatsOf = (image: ImageRecord): DeclaredFormats | 'detect' =>
  image.disk_format === null
    ? 'detect'
    : { diskFormat: image.disk_format, containerFormat: image.container_format ?? 'bare' };
