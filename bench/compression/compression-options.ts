/** The options and the results of `pileus bench compression`. */
import type { PlaceOptions } from '../side-by-side.ts';

export interface CompressionOptions extends PlaceOptions {
  readonly mib: number;
  readonly files: readonly string[];
  readonly rounds: number;
  readonly baseline?: string;
  readonly garage: boolean;
}

export interface CompressionRow {
  readonly name: string;
  readonly store: 'Pileus' | 'uncompressed' | 'Garage';
  readonly value: number;
}

export const rowNames = {
  space: (corpus: string) => `${corpus}: MiB on disk per MiB`,
  upload: (corpus: string) => `${corpus}: CPU ms to upload a MiB`,
  download: (corpus: string) => `${corpus}: CPU ms to download a MiB`,
  random: (kib: number) => `random objects of ${kib} KiB: CPU ms to upload one`,
  range: (index: 'read' | 'cached') => `range of 4 KiB, index ${index}: CPU ms`,
};

export const randomSizesKib = [128, 8192];
