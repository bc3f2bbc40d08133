/** Bucket configurations of one XML document each: validated on PUT, and stored as rendered. */

import type { Container, Fields } from '#objects';
import { readDocument } from '../body/read-document.ts';
import type { Operation, S3Services } from '../context.ts';
import type { S3Code } from '../reply/error-table.ts';
import { emptyReply, xmlReply } from '../reply/reply.ts';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { parseStoredXml, parseXml, type XmlNode } from '../xml/parse.ts';
import type { XmlSchema } from '../xml/schema.ts';
import { s3Document } from '../xml/write.ts';
import type { Configured } from './configured.ts';

export interface DocumentCheckContext extends Configured {
  readonly services: S3Services;
}

export interface DocumentHeader {
  readonly name: string;
  /** The name among the container's system fields. */
  readonly field: string;
  /** The allowed values. The first is the default. */
  readonly words: readonly [string, ...string[]];
  /** The value for documents that predate this header. */
  readonly before: string;
}

export interface BucketDocument<T> {
  /** The document's name among the container's system fields. */
  readonly field: string;
  readonly schema: XmlSchema;
  /** The response if there is no document: an error, or the content of a default document. */
  readonly absent: { readonly error: S3Code } | { readonly inner: string };
  readonly parse: (root: XmlNode) => T;
  readonly render: (value: T) => string;
  /** Converts the stored text into the text of a response, where they differ. */
  readonly shown?: (stored: string) => string;
  /** Checks that need more than the document; may be slow, may throw. */
  readonly check?: (value: T, around: DocumentCheckContext) => Promise<void> | void;
  /** Lets full devices accept the document, because it can delete objects. */
  readonly frees?: boolean;
  readonly header?: DocumentHeader;
  /**
   * Marks a document as validated. Earlier releases skipped unknown elements, and did not set this
   * field.
   */
  readonly checkedField?: string;
}

const parsedDocuments = new WeakMap<Container, Map<string, unknown>>();

/** Undefined if the bucket has none. Parsed once per container row. */
export function documentOf<T>(document: BucketDocument<T>, container: Container): T | undefined {
  const inner = container.system[document.field];
  if (inner === undefined) return undefined;
  const known = parsedDocuments.getOrInsertComputed(container, () => new Map());
  if (!known.has(document.field)) known.set(document.field, document.parse(parseStoredXml(inner)));
  const value: unknown = known.get(document.field);
  // Only `parse` of the same document puts anything under this name.
  return value as T;
}

export function getDocument<T>(document: BucketDocument<T>): Operation {
  return async (request, _services, container) => {
    const inner = container.system[document.field];
    const { absent } = document;
    if (inner !== undefined) {
      const header = headerOf(document, container.system);
      const shown = document.shown?.(inner) ?? inner;
      return xmlReply(200, s3Document(document.schema.root, shown), header);
    }
    if ('error' in absent)
      throw new S3Failure(absent.error, { details: { BucketName: request.bucket } });
    return xmlReply(200, s3Document(document.schema.root, absent.inner));
  };
}

export function putDocument<T>(document: BucketDocument<T>): Operation<Configured> {
  return async (request, services, bucket) => {
    const { container } = bucket;
    const bytes = await readDocument(request, services.settings.documentBytesMax);
    if (bytes.length === 0) throw new S3Failure('MissingRequestBodyError');
    const value = document.parse(parseXml(bytes, document.schema));
    await document.check?.(value, { ...bucket, services });
    const word = headerFields(document, request);
    const fields = {
      [document.field]: document.render(value),
      ...word,
      ...(document.checkedField === undefined ? {} : { [document.checkedField]: 'true' }),
    };
    const usesReserve = document.frees === true;
    const { system } = await changeSystem(container, services, fields, { frees: usesReserve });
    return emptyReply(200, headerOf(document, system));
  };
}

export function deleteDocument<T>(document: BucketDocument<T>): Operation {
  return async (_request, services, container) => {
    const { field, header, checkedField } = document;
    const fields = [field, header?.field, checkedField].filter((name) => name !== undefined);
    const removed = Object.fromEntries(fields.map((name) => [name, undefined]));
    await changeSystem(container, services, removed);
    return emptyReply(204);
  };
}

function headerOf<T>({ header }: BucketDocument<T>, system: Fields): Record<string, string> {
  return header === undefined ? {} : { [header.name]: system[header.field] ?? header.before };
}

function headerFields<T>({ header }: BucketDocument<T>, { head }: S3Request): Fields {
  if (header === undefined) return {};
  const { name, field, words } = header;
  const word = head.headers.get(name) ?? words[0];
  if (!words.includes(word))
    throw invalidArgument(name, word, `${name} must be one of ${words.join(', ')}`);
  return { [field]: word };
}

/** An undefined value removes its field. */
type FieldChanges = Readonly<Record<string, string | undefined>>;

/** Sets a bucket's system fields. A function sees the replaced row, and throws to refuse. */
export async function changeSystem(
  container: Container,
  services: S3Services,
  changes: FieldChanges | ((present: Container) => FieldChanges),
  options?: { readonly frees: boolean },
): Promise<Container> {
  const change = (present: Container) => ({
    system: withChanges(present.system, typeof changes === 'function' ? changes(present) : changes),
    isBinding: true,
  });
  return await services.buckets.update(container, change, options);
}

export function withChanges(fields: Fields, changes: FieldChanges): Fields {
  const next: Record<string, string> = { ...fields };
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) delete next[name];
    else next[name] = value;
  }
  return next;
}
