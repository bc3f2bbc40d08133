/** Writes an inventory report as compressed CSV files and a manifest. Each step is repeatable. */

import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { inParallel, isFailure, type Random, randomUuid } from '#common';
import type { Container, ObjectService, VersionSummary } from '#objects';
import { type AuthorSources, findAuthorRequest } from '../access/delegation.ts';
import { type Inventory, type InventoryField, renderInventory } from '../config/inventory.ts';
import { untilDate } from '../config/object-lock.ts';
import { Permit } from '../dispatch/permit.ts';
import { replicationStatus } from '../replication/status.ts';
import { listedEtag } from '../reply/manifest-etag.ts';
import { standardClass } from '../storage-class.ts';

export interface ReportContext extends AuthorSources {
  readonly objects: ObjectService;
  readonly random: Random;
}

export interface Report {
  /** The prefix of its file names. */
  readonly id: string;
  readonly startedMs: number;
  readonly files: number;
  /** The last version in those files. */
  readonly after?: { readonly nameMarker: string; readonly versionMarker: string };
}

const pageMax = 1_000;
/** A file ends with the page that reaches one of these limits. Its text is held in memory. */
const filePagesMax = 100;
const fileBytesMax = 16 * 1024 * 1024;
const readsInFlightMax = 32;

/** Fields that a listing does not include. */
const ofTheRow: ReadonlySet<InventoryField> = new Set([
  'EncryptionStatus',
  'ReplicationStatus',
  'ObjectLockRetainUntilDate',
  'ObjectLockMode',
  'ObjectLockLegalHoldStatus',
  'ChecksumAlgorithm',
]);

export function newReport({ clock, random }: ReportContext): Report {
  return { id: randomUuid(random), startedMs: clock.nowUs() / 1000, files: 0 };
}

interface Configured {
  readonly source: Container;
  readonly inventory: Inventory;
}

interface Writing extends Configured {
  readonly report: Report;
}

/** Writes the next file, and after the last one the manifest. Undefined when that is done. */
export async function continueReport(
  context: ReportContext,
  writing: Writing,
): Promise<Report | undefined> {
  const { objects } = context;
  const { source, inventory, report } = writing;
  const target = await objects.containers.open(source.account, inventory.bucket);
  const configuration = { name: `inventory ${inventory.id}`, text: renderInventory(inventory) };
  const author = await findAuthorRequest(context, source, configuration);
  if (author !== undefined) checkMayReport(new Permit(author), writing, target);
  const { text, after } = await readFile(context, writing);
  await objects.objects.put({
    container: target,
    name: `${dataPrefix(writing)}${report.files === 0 ? '' : `${report.files}.`}csv.gz`,
    body: await promisify(gzip)(text),
    contentType: 'application/gzip',
  });
  if (after !== undefined) return { ...report, files: report.files + 1, after };
  const files = await listFiles(context, target, dataPrefix(writing));
  // A file was deleted, and a manifest without it would omit objects.
  if (files.length !== report.files + 1) throw new IncompleteReport();
  await writeManifest(context, writing, { target, files });
  return undefined;
}

/** The author of an inventory must be allowed to list the source, and to write the report. */
export function checkMayReport(permit: Permit, of: Configured, target: Container): void {
  const { source, inventory } = of;
  const work = 'An inventory';
  const listing = permit.with({ key: '', query: new Map([['prefix', inventory.filterPrefix]]) });
  const action = inventory.allVersions ? 's3:ListBucketVersions' : 's3:ListBucket';
  listing.delegate({ work, bucket: source, action });
  const prefix = `${baseOf(of)}/`;
  permit.delegate({ work, bucket: target, action: 's3:PutObject', prefix });
}

export class IncompleteReport extends Error {
  constructor() {
    super('A data file was deleted before the inventory was complete. Keep them for longer');
  }
}

function baseOf({ source, inventory }: Configured): string {
  const folder = inventory.prefix === '' ? '' : `${inventory.prefix.replace(/\/$/, '')}/`;
  return `${folder}${source.name}/${inventory.id}`;
}

const dataPrefix = (writing: Writing): string => `${baseOf(writing)}/data/${writing.report.id}.`;

interface DataFile {
  readonly key: string;
  readonly size: number;
  readonly MD5checksum: string;
}

async function listFiles(
  { objects }: ReportContext,
  target: Container,
  prefix: string,
): Promise<DataFile[]> {
  const files: DataFile[] = [];
  for (let more = true; more;) {
    const marker = files.at(-1)?.key ?? '';
    const page = await objects.containers.list(target, { prefix, marker, limit: pageMax });
    for (const entry of page.entries)
      if (entry.name !== undefined)
        files.push({ key: entry.name, size: entry.size, MD5checksum: entry.etag });
    more = page.more;
  }
  return files;
}

async function writeManifest(
  { objects }: ReportContext,
  writing: Writing,
  { target, files }: { readonly target: Container; readonly files: readonly DataFile[] },
): Promise<void> {
  const { source, inventory, report } = writing;
  const manifest = JSON.stringify(
    {
      sourceBucket: source.name,
      destinationBucket: `arn:aws:s3:::${inventory.bucket}`,
      version: '2016-11-30',
      creationTimestamp: String(Math.floor(report.startedMs)),
      fileFormat: 'CSV',
      fileSchema: columnsOf(inventory).join(', '),
      files,
    },
    undefined,
    2,
  );
  const stamp = `${new Date(report.startedMs).toISOString().slice(0, 16).replace(':', '-')}Z`;
  const put = (name: string, text: string) =>
    objects.objects.put({
      container: target,
      name: `${baseOf(writing)}/${stamp}/${name}`,
      body: Buffer.from(text),
      contentType: 'application/json',
    });
  await put('manifest.json', manifest);
  await put('manifest.checksum', createHash('md5').update(manifest).digest('hex'));
}

function columnsOf({ allVersions, fields }: Inventory): readonly string[] {
  const versions = allVersions ? ['VersionId', 'IsLatest', 'IsDeleteMarker'] : [];
  return ['Bucket', 'Key', ...versions, ...fields];
}

async function readFile(
  context: ReportContext,
  { source, inventory, report }: Writing,
): Promise<{ readonly text: string; readonly after: Report['after'] }> {
  let { after } = report;
  let text = '';
  for (let pages = 0; pages < filePagesMax && text.length < fileBytesMax; pages++) {
    const page = await context.objects.containers.listVersions(source, {
      limit: pageMax,
      ...(inventory.filterPrefix === '' ? {} : { prefix: inventory.filterPrefix }),
      ...after,
    });
    const entries = page.entries.flatMap((entry) => (entry.prefix === undefined ? [entry] : []));
    const lines = entries.map(() => '');
    await inParallel([...entries.entries()], readsInFlightMax, async ([at, entry]) => {
      if (!inventory.allVersions && (!entry.isLatest || entry.isDeleteMarker)) return;
      lines[at] = await csvRow(context, source, { entry, inventory }).catch((error: unknown) => {
        // The object was deleted since it was listed.
        if (isFailure(error, 'missing')) return '';
        throw error;
      });
    });
    text += lines.join('');
    const last = entries.at(-1);
    if (!page.more || last === undefined) return { text, after: undefined };
    after = { nameMarker: last.name, versionMarker: last.position };
  }
  return { text, after };
}

interface Row {
  readonly entry: VersionSummary;
  readonly inventory: Inventory;
}

async function csvRow(
  { objects }: ReportContext,
  source: Container,
  { entry, inventory }: Row,
): Promise<string> {
  const { name, versionId } = entry;
  const needsRow = !entry.isDeleteMarker && inventory.fields.some((field) => ofTheRow.has(field));
  const choice = versionId === 'null' && !inventory.allVersions ? {} : { versionId };
  const info = needsRow
    ? await objects.objects.head({ container: source, name }, choice)
    : undefined;
  const system = info?.system ?? {};
  const until = system['lock-until'];
  const values: Readonly<Record<InventoryField, string>> = {
    Size: entry.isDeleteMarker ? '' : String(entry.size),
    LastModifiedDate: new Date(entry.modifiedUs / 1000).toISOString(),
    StorageClass: entry.isDeleteMarker ? '' : (entry.storageClass ?? standardClass),
    ETag: entry.isDeleteMarker ? '' : listedEtag(entry),
    IsMultipartUploaded: String(entry.etag.includes('-')),
    ReplicationStatus: (info && replicationStatus(source, { info, isDeleteMarker: false })) ?? '',
    EncryptionStatus:
      system.sse === undefined
        ? 'NOT-SSE'
        : system.sse === 'AES256'
          ? 'SSE-S3'
          : system.sse === 'aws:kms'
            ? 'SSE-KMS'
            : 'SSE-C',
    ObjectLockRetainUntilDate: until === undefined ? '' : untilDate(until),
    ObjectLockMode: system['lock-mode'] ?? '',
    ObjectLockLegalHoldStatus: system['legal-hold'] === 'ON' ? 'On' : 'Off',
    ChecksumAlgorithm:
      Object.keys(info?.checksums ?? {})
        .find((word) => /^(crc|sha)/.test(word))
        ?.toUpperCase() ?? '',
  };
  const versions = inventory.allVersions
    ? [versionId, String(entry.isLatest), String(entry.isDeleteMarker)]
    : [];
  const key = encodeURIComponent(name).replaceAll('%2F', '/').replaceAll('%20', '+');
  const cells = [source.name, key, ...versions, ...inventory.fields.map((field) => values[field])];
  return `${cells.map((cell) => `"${cell.replaceAll('"', '""')}"`).join(',')}\n`;
}
