/** CRC32C from ISA-L, which is several times faster on long inputs than the npm package. */
import { crc32c } from '@node-rs/crc32';
import { findIsalFunction } from '../system/isal.ts';

export type Crc32cOfBytes = (data: Uint8Array, before: number) => number;

/** The library takes the length as an `int`. */
export const isalBytesMax = 2 ** 31 - 1;

/** Undefined if the library is not installed, or disagrees with the npm package. */
export function findIsalCrc32c(file?: string): Crc32cOfBytes | undefined {
  const declaration = 'uint32_t crc32_iscsi(const uint8_t *data, int bytes, uint32_t register)';
  const update = findIsalFunction(declaration, file);
  if (update === undefined) return undefined;
  // The library neither inverts its register before the data nor after it.
  const sum: Crc32cOfBytes = (data, before) =>
    ~Number(update(data, data.length, ~before >>> 0)) >>> 0;
  const sample = Uint8Array.from({ length: 5003 }, (_, at) => Math.imul(at, 0x9e3779b1) >>> 24);
  return sum(sample, 7) === crc32c(sample, 7) ? sum : undefined;
}
