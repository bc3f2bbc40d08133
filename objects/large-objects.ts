/**
 * Static large objects, whose manifest lists their segments, and dynamic large objects, which
 * consist of all objects under a prefix. A segment that has changed fails the read, so versions are
 * never mixed.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import {
  buildAnswer,
  type FailureKind,
  isFailure,
  listingBytes,
  needMemory,
  pageEntriesMax,
} from '#common';
import { publicEtag } from './conditions.ts';
import type { Container } from './containers/container-service.ts';
import { objectFailure } from './failures.ts';
import type { ObjectInfo, ReadableObjects, SharedSource, StoredObject } from './object-service.ts';
import { type FollowedObject, followLinks } from './symlinks.ts';
import { hasLock } from './versions/version-lock.ts';

/** A segment in the stored JSON manifest, with Swift's keys. */
export interface ManifestSegment {
  /** `/container/object`; absent for inline data. */
  readonly name?: string;
  readonly hash?: string;
  /** The size of the whole segment object. */
  readonly bytes?: number;
  /** `first-last`, inclusive. */
  readonly range?: string;
  /** The segment is a static large object itself. */
  readonly sub_slo?: boolean;
  readonly content_type?: string;
  readonly last_modified?: string;
  /** Base64. */
  readonly data?: string;
}

export interface AssembledObject {
  readonly size: number;
  /** Without quotes. */
  readonly etag: string;
  read(offset: number, length: number): AsyncIterable<Buffer>;
}

export interface AssembleOptions {
  readonly service: ReadableObjects;
  /** The account of the segments' containers. */
  readonly account: string;
  /** Throws when the caller may not read objects of the container. */
  readonly mayRead: (container: Container, object: string) => void | Promise<void>;
}

export const depthMax = 10;
export const manifestBytesMax = 8 * 1024 * 1024;
const listingPagesMax = 100;
const pageMax = pageEntriesMax;

/** The system field of a dynamic large object: `container/prefix`. */
export const manifestField = 'x-object-manifest';

/**
 * A metadata update can set or remove the prefix that makes an object dynamic. Such an update has
 * no effect on a locked version, which may get the update from a region that had not yet seen the
 * lock.
 */
export function isDynamic({ kind, system }: ObjectInfo): boolean {
  if (system[manifestField] === undefined) return false;
  return kind === 'dlo' || (kind === 'plain' && !hasLock(system));
}

export const isManifest = (info: ObjectInfo): boolean => info.kind === 'slo' || isDynamic(info);

/** The content that a GET returns. For a plain object, its own bytes. */
export async function assemble(
  options: AssembleOptions,
  stored: StoredObject,
): Promise<AssembledObject> {
  const { info } = stored;
  if (info.kind === 'slo') {
    const size = Number(info.system['slo-size'] ?? 0);
    const etag = publicEtag(info);
    return { size, etag, read: (at, length) => readManifest(options, stored, at, length, 1) };
  }
  if (isDynamic(info)) {
    const { segments, size, etag } = await dynamicSegments(options, stored);
    return { size, etag, read: (at, length) => readList(options, segments, at, length, 1) };
  }
  return { size: info.size, etag: info.etag, read: stored.read };
}

function isSegment(value: unknown): value is ManifestSegment {
  if (typeof value !== 'object' || value === null) return false;
  const entry: Readonly<Record<string, unknown>> = { ...value };
  if (typeof entry.data === 'string') return true;
  return typeof entry.name === 'string' && typeof entry.bytes === 'number';
}

export async function readSegments(stored: StoredObject): Promise<readonly ManifestSegment[]> {
  const malformed = (cause?: unknown) =>
    objectFailure('row-malformed', "The large object's manifest is malformed. Upload it again", {
      facts: { object: stored.info.name },
      cause,
    });
  if (stored.info.size > manifestBytesMax * 2) throw malformed();
  // The manifest is held four times: as chunks, joined, as text, and parsed.
  await needMemory(4 * stored.info.size);
  const chunks: Buffer[] = [];
  for await (const chunk of stored.read(0, stored.info.size)) chunks.push(chunk);
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.concat(chunks).toString());
  } catch (cause) {
    throw malformed(cause);
  }
  if (!Array.isArray(parsed) || !parsed.every(isSegment)) throw malformed();
  return parsed;
}

/** The containers that a large object's manifest names. Only a static large object is opened. */
export async function segmentContainersOf(
  info: ObjectInfo,
  open: () => Promise<StoredObject>,
): Promise<string[]> {
  const paths = isDynamic(info)
    ? [decodeManifest(info.system[manifestField] ?? '')]
    : (await readSegments(await open())).flatMap(({ name }) => name ?? []);
  return [...new Set(paths.map((path) => splitSegmentName(path).container))];
}

/** The range of the segment object that belongs to the large object. */
export function segmentBounds(segment: ManifestSegment): { first: number; length: number } {
  if (segment.data !== undefined)
    return { first: 0, length: Buffer.byteLength(segment.data, 'base64') };
  if (segment.range === undefined) return { first: 0, length: segment.bytes ?? 0 };
  const [first = 0, last = 0] = segment.range.split('-').map(Number);
  return { first, length: last - first + 1 };
}

async function* readManifest(
  options: AssembleOptions,
  stored: StoredObject,
  offset: number,
  length: number,
  depth: number,
): AsyncIterable<Buffer> {
  checkDepth(stored, depth);
  yield* readList(options, await readSegments(stored), offset, length, depth);
}

function checkDepth({ info }: StoredObject, depth: number): void {
  if (depth <= depthMax) return;
  const message = 'Large object manifests are nested too deeply. Flatten them';
  throw objectFailure('segment-changed', message, { facts: { object: info.name } });
}

async function* readList(
  options: AssembleOptions,
  segments: readonly ManifestSegment[],
  offset: number,
  length: number,
  depth: number,
): AsyncIterable<Buffer> {
  let skip = offset;
  let left = length;
  for (const segment of segments) {
    if (left <= 0) return;
    const bounds = segmentBounds(segment);
    if (skip >= bounds.length) {
      skip -= bounds.length;
      continue;
    }
    const take = Math.min(bounds.length - skip, left);
    const at = bounds.first + skip;
    if (segment.data !== undefined)
      yield Buffer.from(segment.data, 'base64').subarray(at, at + take);
    else yield* readSegment(options, segment, at, take, depth);
    left -= take;
    skip = 0;
  }
}

export function splitSegmentName(name: string): { container: string; object: string } {
  const path = name.replace(/^\/+/, '');
  const cut = path.indexOf('/');
  return { container: path.slice(0, cut), object: path.slice(cut + 1) };
}

async function openSegment(
  options: AssembleOptions,
  name: string,
  object: string,
): Promise<FollowedObject> {
  try {
    const container = await options.service.containers.open(options.account, name);
    await options.mayRead(container, object);
    const stored = await options.service.objects.get({ container, name: object });
    return await followLinks(options, stored, options.account);
  } catch (cause) {
    if (!isFailure(cause) || retried.has(cause.kind)) throw cause;
    const message =
      'A segment of the large object cannot be read. Check that it exists and is accessible';
    throw objectFailure('segment-changed', message, {
      facts: { container: name, object, reason: cause.code },
      cause,
    });
  }
}

/** Transient failures. Any other failure means that the segments no longer match the manifest. */
const retried: ReadonlySet<FailureKind> = new Set(['busy', 'unreachable', 'closed', 'bug']);

async function* readSegment(
  options: AssembleOptions,
  segment: ManifestSegment,
  at: number,
  length: number,
  depth: number,
): AsyncIterable<Buffer> {
  const { container: name, object } = splitSegmentName(segment.name ?? '');
  const { stored } = await openSegment(options, name, object);
  checkSegment(segment, stored);
  if (stored.info.kind === 'slo') yield* readManifest(options, stored, at, length, depth + 1);
  else yield* stored.read(at, length);
}

function checkSegment(segment: ManifestSegment, { info }: StoredObject): void {
  const size = info.kind === 'slo' ? Number(info.system['slo-size']) : info.size;
  const same = segment.hash === undefined || segment.hash === publicEtag(info);
  if (same && size === segment.bytes) return;
  const message = "A segment does not match the large object's manifest. Upload the manifest again";
  throw objectFailure('segment-changed', message, {
    facts: { segment: segment.name, size, expected: segment.bytes },
  });
}

/** Clients send the value percent-encoded. */
function decodeManifest(manifest: string): string {
  try {
    return decodeURIComponent(manifest);
  } catch {
    return manifest;
  }
}

export const dynamicPrefixOf = ({ system }: ObjectInfo) =>
  splitSegmentName(decodeManifest(system[manifestField] ?? ''));

interface DynamicSegments {
  readonly segments: readonly ManifestSegment[];
  readonly size: number;
  readonly etag: string;
}

function dynamicSegments(options: AssembleOptions, stored: StoredObject): Promise<DynamicSegments> {
  return buildAnswer(() => listSegments(options, stored), {
    workBytes: listingBytes(),
    bytesOf: ({ segments }) => segments.reduce((sum, { name = '' }) => sum + 200 + name.length, 0),
  });
}

async function listSegments(
  options: AssembleOptions,
  stored: StoredObject,
): Promise<DynamicSegments> {
  const { container: name, object: prefix } = dynamicPrefixOf(stored.info);
  const container = await options.service.containers.open(options.account, name);
  await options.mayRead(container, prefix);
  const segments: ManifestSegment[] = [];
  const etags = createHash('md5');
  let size = 0;
  let marker: string | undefined;
  for (let page = 0; page < listingPagesMax; page++) {
    const listed = await options.service.containers.list(container, {
      prefix,
      limit: pageMax,
      ...(marker === undefined ? {} : { marker }),
    });
    for (const entry of listed.entries) {
      if (entry.name === undefined) continue;
      const hash = entry.sloEtag ?? entry.etag;
      segments.push({ name: `/${name}/${entry.name}`, bytes: entry.size, hash });
      etags.update(hash);
      size += entry.size;
      marker = entry.name;
    }
    if (!listed.more) return { segments, size, etag: etags.digest('hex') };
  }
  const message = `The dynamic large object has more than ${segments.length} segments. Read them separately, or list them in nested static manifests`;
  const facts = { object: stored.info.name, segmentsMax: segments.length };
  throw objectFailure('segment-changed', message, { facts });
}

const segmentsOf = async (options: AssembleOptions, manifest: StoredObject) =>
  isDynamic(manifest.info)
    ? (await dynamicSegments(options, manifest)).segments
    : await readSegments(manifest);

/** Opens and checks the segments of a manifest, and nested manifests, each once. */
export async function* openSegments(
  options: AssembleOptions,
  manifest: StoredObject,
  { seen, depth } = { seen: new Set<string>(), depth: 1 },
): AsyncIterable<FollowedObject & { readonly name: string }> {
  checkDepth(manifest, depth);
  for (const segment of await segmentsOf(options, manifest)) {
    const { name, hash, bytes } = segment;
    const id = `${hash} ${bytes} ${name}`;
    if (name === undefined || segmentBounds(segment).length === 0 || seen.has(id)) continue;
    seen.add(id);
    const { container, object } = splitSegmentName(name);
    const { stored, at } = await openSegment(options, container, object);
    checkSegment(segment, stored);
    yield { name, stored, at };
    if (stored.info.kind === 'slo')
      yield* openSegments(options, stored, { seen, depth: depth + 1 });
  }
}

/** The segment objects in order. Undefined if any is a range, inline data or a manifest. */
export async function wholeSegments(
  options: AssembleOptions,
  stored: StoredObject,
): Promise<readonly SharedSource[] | undefined> {
  const refs: SharedSource[] = [];
  for (const segment of await segmentsOf(options, stored)) {
    if (segment.data !== undefined || segment.range !== undefined) return undefined;
    const { container: name, object } = splitSegmentName(segment.name ?? '');
    const opened = await openSegment(options, name, object);
    checkSegment(segment, opened.stored);
    if (isManifest(opened.stored.info)) return undefined;
    const { account, ...location } = opened.at ?? {
      account: options.account,
      container: name,
      object,
    };
    const container = await options.service.containers.open(account, location.container);
    refs.push({ container, name: location.object, etag: opened.stored.info.etag });
  }
  return refs;
}
