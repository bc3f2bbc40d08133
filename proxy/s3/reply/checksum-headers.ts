/** Additional checksums in responses: `x-amz-checksum-ALGORITHM` and their type. */
import type { Fields } from '#objects';
import { type ChecksumAlgorithm, checksumAlgorithms } from '../body/checksum-algorithms.ts';
import { headerOf } from '../body/declared-checksum.ts';
import { element } from '../xml/write.ts';

/** Whether the checksum covers the object's bytes or the checksums of its parts. */
export type ChecksumType = 'FULL_OBJECT' | 'COMPOSITE';

export function checksumType(checksums: Fields): ChecksumType {
  return checksums.type === 'COMPOSITE' ? 'COMPOSITE' : 'FULL_OBJECT';
}

export function storedAlgorithm(checksums: Fields): ChecksumAlgorithm | undefined {
  return checksumAlgorithms.find((name) => checksums[name] !== undefined);
}

export function checksumHeaders(checksums: Fields): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const algorithm of checksumAlgorithms) {
    const value = checksums[algorithm];
    if (value === undefined) continue;
    headers[headerOf(algorithm)] = value;
    headers['x-amz-checksum-type'] = checksumType(checksums);
  }
  return headers;
}

const listedAlgorithms = checksumAlgorithms.map((algorithm) => {
  const named = element('ChecksumAlgorithm', algorithm.toUpperCase());
  const typed = (type: ChecksumType) => [named, element('ChecksumType', type)].join('');
  return { algorithm, FULL_OBJECT: typed('FULL_OBJECT'), COMPOSITE: typed('COMPOSITE') };
});

export function listedChecksum(checksums: Fields | undefined): string {
  if (checksums === undefined) return '';
  for (const listed of listedAlgorithms)
    if (checksums[listed.algorithm] !== undefined) return listed[checksumType(checksums)];
  return '';
}

export function checksumElements(checksums: Fields, typed: boolean): string {
  let inner = '';
  for (const algorithm of checksumAlgorithms) {
    const value = checksums[algorithm];
    if (value !== undefined) inner += element(`Checksum${algorithm.toUpperCase()}`, value);
  }
  return inner !== '' && typed ? inner + element('ChecksumType', checksumType(checksums)) : inner;
}
