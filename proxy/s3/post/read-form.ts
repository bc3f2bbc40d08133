/** Parses a POST upload into its fields and a file stream. Fields after the file are ignored. */
import { Readable } from 'node:stream';
import type { BusboyHeaders } from '@fastify/busboy';
import { Failure } from '#common';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';

export interface UploadForm {
  /** By lowercase name. The first of repeated fields wins. */
  readonly fields: ReadonlyMap<string, string>;
  readonly filename: string;
  readonly contentType: string;
  readonly file: AsyncIterable<Buffer>;
}

const fieldsMax = 100;
const fieldBytesMax = 20_480;
const fieldBytesTotalMax = 65_536;

function malformed(cause?: unknown): S3Failure {
  return new S3Failure('MalformedPOSTRequest', { cause });
}

/** Parser errors mean a malformed form. Transport errors pass through unchanged. */
async function* whole(file: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* file;
  } catch (error) {
    throw error instanceof Failure ? error : malformed(error);
  }
}

/** Some clients give every field a file name, so the field name decides. */
const isFile = (name: string | undefined): boolean => name?.toLowerCase() === 'file';

export async function readForm(request: S3Request): Promise<UploadForm> {
  const type = request.head.headers.get('content-type') ?? '';
  if (!/^multipart\/form-data\s*;.*boundary=/i.test(type))
    throw new S3Failure('PreconditionFailed', {
      details: { Condition: 'Bucket POST must be of the enclosure-type multipart/form-data' },
    });
  const { Busboy } = await import('@fastify/busboy');
  const headers: BusboyHeaders = { 'content-type': type };
  const limits = {
    fields: fieldsMax,
    fieldSize: fieldBytesMax,
    files: 1,
    parts: fieldsMax + 2,
    headerPairs: 20,
  };
  let parser: InstanceType<typeof Busboy>;
  try {
    parser = new Busboy({ headers, limits, isPartAFile: isFile });
  } catch (cause) {
    throw malformed(cause);
  }
  const fields = new Map<string, string>();
  let bytes = 0;
  const source = Readable.from(request.wire, { objectMode: false });
  return await new Promise<UploadForm>((resolve, reject) => {
    const fail = (error: unknown): void => {
      source.unpipe(parser);
      reject(error instanceof S3Failure ? error : malformed(error));
    };
    parser.on('field', (name, value, _nameCut, valueCut) => {
      bytes += name.length + value.length;
      if (valueCut || bytes > fieldBytesTotalMax)
        fail(new S3Failure('MaxPostPreDataLengthExceededError'));
      const key = name.toLowerCase();
      if (!fields.has(key)) fields.set(key, value);
    });
    parser.on('file', (_name, file, filename, _encoding, mimetype) => {
      // A truncated file is reported only by this event. Unhandled, it would crash the process, and
      // a later reader would take the file for complete.
      file.on('error', (error) => file.destroy(error));
      // Later transport errors reach the reader of the file.
      source.on('error', (error) => file.destroy(error));
      resolve({ fields, filename: filename ?? '', contentType: mimetype, file: whole(file) });
    });
    parser.on('finish', () =>
      fail(invalidArgument('file', '0', 'POST requires exactly one file upload per request.')),
    );
    parser.on('error', fail);
    source.on('error', fail);
    source.pipe(parser);
  });
}
