/** The interface for multipart uploads, with up to 10,000 parts that arrive in any order. */
import type { Container } from '../containers/container-service.ts';
import type { Fields, Page } from '../fields.ts';
import type {
  ObjectFields,
  ObjectRef,
  PutOutcome,
  ReceivedBody,
  WriteConditions,
} from '../object-service.ts';
import type { QuotaClaim } from '../quotas/quota-service.ts';

export interface UploadRef extends ObjectRef {
  readonly uploadId: string;
}

export interface Upload {
  readonly name: string;
  readonly uploadId: string;
  readonly startedUs: number;
  /** The fields of the completed object. */
  readonly fields: Required<Pick<ObjectFields, 'contentType' | 'metadata' | 'headers' | 'system'>>;
}

export interface UploadedPart {
  readonly number: number;
  readonly size: number;
  /** Hex MD5. */
  readonly etag: string;
  readonly modifiedUs: number;
  readonly checksums: Fields;
  /** The upload's encryption fields. Only the result of a part's put has these fields. */
  readonly encryption?: Fields;
}

export interface PutPart extends UploadRef {
  /** 1 to 10,000; a part put again replaces the earlier part. */
  readonly number: number;
  readonly body: Buffer | AsyncIterable<Buffer>;
  readonly length?: number;
  readonly expectedMd5?: string;
  /** As for `PutObject`. */
  readonly quota?: QuotaClaim;
  /** The key of an SSE-C upload. */
  readonly customerKey?: Buffer;
  /** Receives the upload's fields before the body is read, and throws to refuse. */
  readonly onUpload?: (system: Fields) => void;
  /** As for `PutObject`; only `checksums` of what it returns is kept. */
  readonly onBodyEnd?: (facts: ReceivedBody) => { readonly checksums?: Fields } | undefined;
}

export interface CompleteUpload extends UploadRef {
  /** In ascending order; an `etag` (hex, without quotes) must match the part's. */
  readonly parts: readonly { readonly number: number; readonly etag: string }[];
  readonly conditions?: WriteConditions;
  /** Called with the chosen parts before the object is visible. May throw, or add checksums. */
  readonly onParts?: (
    parts: readonly UploadedPart[],
  ) => { readonly checksums?: Fields } | undefined;
}

export interface ListUploads {
  readonly prefix?: string;
  readonly delimiter?: string;
  /** Exclusive start. With `uploadIdMarker`, the listing continues within this name. */
  readonly nameMarker?: string;
  readonly uploadIdMarker?: string;
  readonly limit: number;
}

export type UploadListEntry =
  (Upload & { readonly prefix?: never }) | { readonly prefix: string; readonly name?: never };

export interface UploadService {
  create(ref: ObjectRef, fields: ObjectFields): Promise<Upload>;
  /** Fails `upload-missing`. */
  get(ref: UploadRef): Promise<Upload>;
  putPart(request: PutPart): Promise<UploadedPart>;
  listParts(
    ref: UploadRef,
    request: { readonly marker?: number; readonly limit: number },
  ): Promise<Page<UploadedPart>>;
  /**
   * Copies no data. Fails `part-missing` (also for a wrong ETag), `part-order`, `part-too-small`,
   * `condition-failed` or `upload-missing`. A repetition returns the same result while the object
   * exists.
   */
  complete(request: CompleteUpload): Promise<PutOutcome>;
  abort(ref: UploadRef): Promise<void>;
  list(container: Container, request: ListUploads): Promise<Page<UploadListEntry>>;
}
