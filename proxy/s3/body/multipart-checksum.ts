/** Multipart checksums: of the data (`FULL_OBJECT`) or of the part checksums (`COMPOSITE`). */
import type { Fields, UploadedPart } from '#objects';
import { type ChecksumType, checksumType, storedAlgorithm } from '../reply/checksum-headers.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import {
  type ChecksumAlgorithm,
  checksumAlgorithms,
  isChecksumAlgorithm,
  type StartChecksum,
} from './checksum-algorithms.ts';
import { type CrcAlgorithm, CrcCombiner } from './crc-combine.ts';

export interface ChecksumPlan {
  readonly algorithm: ChecksumAlgorithm;
  readonly type: ChecksumType;
}

export interface CompletedPart {
  readonly number: number;
  readonly etag: string;
  readonly checksums: Fields;
}

export function checksumPlan(
  algorithm: ChecksumAlgorithm | undefined,
  type: string | undefined,
): ChecksumPlan | undefined {
  const token = type?.toUpperCase();
  if (token !== undefined && token !== 'FULL_OBJECT' && token !== 'COMPOSITE')
    throw invalidRequest('Value for x-amz-checksum-type header is invalid.');
  if (algorithm === undefined) {
    if (token === undefined) return undefined;
    throw invalidRequest(
      'The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.',
    );
  }
  const chosen = token ?? (algorithm === 'crc64nvme' ? 'FULL_OBJECT' : 'COMPOSITE');
  const possible =
    (chosen === 'FULL_OBJECT' && isCrc(algorithm)) ||
    (chosen === 'COMPOSITE' && algorithm !== 'crc64nvme');
  if (!possible)
    throw invalidRequest(
      `The ${chosen} checksum type cannot be used with the ${algorithm} checksum algorithm.`,
    );
  return { algorithm, type: chosen };
}

/** For an upload that was created without a checksum algorithm. */
export function fallbackPlan(setting: 'crc64nvme' | 'none'): ChecksumPlan | undefined {
  return setting === 'none' ? undefined : { algorithm: setting, type: 'FULL_OBJECT' };
}

/** A part's checksum is shown only if the client requested it. */
export function visibleChecksums(checksums: Fields, plan: ChecksumPlan | undefined): Fields {
  if (plan !== undefined) return checksums;
  const { crc64nvme: _, ...others } = checksums;
  return others;
}

function isCrc(algorithm: ChecksumAlgorithm): algorithm is CrcAlgorithm {
  return algorithm.startsWith('crc');
}

// Stored in the upload's system fields until it is completed.
const algorithmField = 's3-checksum-algorithm';
const typeField = 's3-checksum-type';

export function planFields(plan: ChecksumPlan | undefined): Fields {
  return plan === undefined ? {} : { [algorithmField]: plan.algorithm, [typeField]: plan.type };
}

export function checksumPlanOf(system: Fields): ChecksumPlan | undefined {
  const algorithm = system[algorithmField];
  if (algorithm === undefined || !isChecksumAlgorithm(algorithm)) return undefined;
  return { algorithm, type: system[typeField] === 'FULL_OBJECT' ? 'FULL_OBJECT' : 'COMPOSITE' };
}

/** A part must use the upload's algorithm. For `FULL_OBJECT`, the client may omit the checksum. */
export function checkPartChecksum(
  plan: ChecksumPlan | undefined,
  declared: ChecksumAlgorithm | undefined,
): void {
  if (plan === undefined || declared === plan.algorithm) return;
  if (declared === undefined && plan.type === 'FULL_OBJECT') return;
  throw invalidRequest(
    `Checksum Type mismatch occurred, expected checksum Type: ${plan.algorithm}, actual checksum Type: ${declared ?? 'null'}`,
  );
}

/** Verifies the declared part checksums. If a part has no checksum, neither has the object. */
export function combineParts(
  plan: ChecksumPlan | undefined,
  stored: readonly UploadedPart[],
  {
    declared,
    start,
  }: { readonly declared: readonly CompletedPart[]; readonly start: StartChecksum },
): Fields {
  const declaredByNumber = new Map(declared.map((part) => [part.number, part]));
  for (const part of stored) comparePart(part, declaredByNumber.get(part.number));
  if (plan === undefined || stored.some((part) => part.checksums[plan.algorithm] === undefined))
    return {};
  const { algorithm, type } = plan;
  const raw = (part: UploadedPart) => Buffer.from(part.checksums[algorithm] ?? '', 'base64');
  if (type === 'FULL_OBJECT' && isCrc(algorithm)) {
    const combiner = new CrcCombiner(algorithm);
    for (const part of stored) combiner.append(raw(part), part.size);
    return { [algorithm]: combiner.digest().toString('base64'), type };
  }
  const running = start();
  for (const part of stored) running.update(raw(part));
  return { [algorithm]: `${running.digest().toString('base64')}-${stored.length}`, type };
}

/** The part checksums in order, as base64, for GetObjectAttributes and reads of one part. */
const partChecksumsField = 'parts';

export function partChecksums(
  plan: ChecksumPlan | undefined,
  stored: readonly UploadedPart[],
): Fields {
  if (plan === undefined) return {};
  const all = stored.map((part) => part.checksums[plan.algorithm] ?? '');
  return all.includes('') ? {} : { [partChecksumsField]: all.join(',') };
}

/** The checksum of one part of a completed object; empty if none was stored. */
export function checksumOfPart(checksums: Fields, index: number): Fields {
  const algorithm = storedAlgorithm(checksums);
  const value = checksums[partChecksumsField]?.split(',')[index];
  if (algorithm === undefined || value === undefined) return {};
  return { [algorithm]: value, type: checksumType(checksums) };
}

function comparePart(stored: UploadedPart, declared: CompletedPart | undefined): void {
  for (const algorithm of checksumAlgorithms) {
    const value = declared?.checksums[algorithm];
    if (value !== undefined && value !== stored.checksums[algorithm])
      throw new S3Failure('InvalidPart', {
        details: { PartNumber: String(stored.number), ETag: stored.etag },
      });
  }
}
