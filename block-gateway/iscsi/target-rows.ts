/**
 * The cluster's iSCSI targets, one row each (docs/formats/iscsi-target.md). Everything else about a
 * target is derived from its attachment, so every gateway serves the same target.
 */
import { hash } from 'node:crypto';
import { isFailure } from '#common';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { Fields, headFailure, parseObject } from '../engine/fields.ts';
import { attachmentTable } from '../volumes/attachments.ts';
import type { AttachmentCredentials, VolumeInfo } from '../volumes/service.ts';

/** What a target serves. Its sessions end when any of this changes, except the size. */
export interface TargetSource {
  /** `VOLUME.ATTACHMENT`. */
  readonly key: string;
  /** Distinguishes the attachment from an earlier attachment with the same ID. */
  readonly createdUs: number;
  readonly exportName: string;
  readonly password: string;
  readonly serial: string;
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  /** The target's attachment is multiattach. */
  readonly isShared: boolean;
}

interface Volumes {
  credentials(
    volume: string,
    attachment: string,
  ): Promise<Pick<AttachmentCredentials, 'exportName' | 'mode' | 'createdUs' | 'multiattach'>>;
  get(volume: string): Promise<Pick<VolumeInfo, 'sizeBytes' | 'sealed' | 'mirror'>>;
}

const format = 'pileus-iscsi-target';
/** Targets have no table of their own, which would stop the garbage collection of release 0.3. */
const place = { table: attachmentTable, partition: 'iscsi' };
const rowsMax = 1000;
/** Exporting may use the devices' reserve, like attaching. */
const forReading = { frees: true } as const;

const digest = (text: string, length: number): string => hash('sha256', text).slice(0, length);

export function namesOf(key: string): { readonly iqn: string; readonly username: string } {
  const id = digest(key, 16);
  const iqn = `iqn.2010-10.org.openstack:volume-${key.split('.')[0]}:${id}`;
  return { iqn, username: `pileus-${id}` };
}

export class TargetRows {
  private readonly tables: Tables;
  private readonly volumes: Volumes;

  constructor(tables: Tables, volumes: Volumes) {
    this.tables = tables;
    this.volumes = volumes;
  }

  /** May include targets whose attachment is gone. */
  async list(): Promise<string[]> {
    const { entries } = await this.tables.list({ ...place, limit: rowsMax });
    return entries.flatMap(({ row }) => (row === undefined ? [] : [decode(row).key]));
  }

  /** Fails `missing` when the attachment or its volume is gone. */
  async describe(key: string): Promise<TargetSource> {
    const [volume = '', attachment = ''] = key.split('.');
    const credentials = await this.volumes.credentials(volume, attachment);
    const { exportName, mode, createdUs, multiattach } = credentials;
    const { sizeBytes, sealed, mirror } = await this.volumes.get(volume);
    // Windows takes 12 to 16 characters, and some initiators read a leading 0x as hexadecimal.
    const password = hash('sha512', `chap/${exportName}`, 'base64')
      .replace(/[^1-9a-z]/gi, '')
      .slice(0, 16);
    const readOnly = mode === 'ro' || sealed || mirror === true;
    const serial = volume.replaceAll('-', '');
    const isShared = multiattach !== false;
    return { key, createdUs, exportName, password, serial, sizeBytes, readOnly, isShared };
  }

  async has({ key, createdUs }: TargetSource): Promise<boolean> {
    return isFor(await this.tables.get(refOf(key)), createdUs);
  }

  async add({ key, createdUs }: TargetSource): Promise<void> {
    const meta = Buffer.from(JSON.stringify({ format, version: 1, key, createdUs }));
    const value = { meta, bytes: 0, body: Buffer.alloc(0) };
    await this.tables.update(refOf(key), () => value, forReading);
  }

  /** Stores a target of release 0.3, unless its attachment is gone. */
  async adopt(key: string): Promise<void> {
    const source = await this.describe(key).catch(unlessGone);
    if (source !== undefined) await this.add(source);
  }

  /** Deletes a row that has outlived its attachment, but not the row of a concurrent new export. */
  async find(key: string): Promise<TargetSource | undefined> {
    const row = await this.tables.get(refOf(key));
    if (row === undefined) return undefined;
    const { createdUs } = decode(row);
    const source = await this.describe(key).catch(unlessGone);
    if (source?.createdUs === createdUs) return source;
    await this.tables.update(
      refOf(key),
      (present) => (isFor(present, createdUs) ? 'delete' : 'keep'),
      forReading,
    );
    return undefined;
  }
}

const refOf = (key: string): RowRef => ({ ...place, sort: key });

const isFor = (row: StoredRow | undefined, createdUs: number): boolean =>
  row !== undefined && decode(row).createdUs === createdUs;

function unlessGone(error: unknown): undefined {
  if (isFailure(error) && ['attachment-missing', 'volume-missing'].includes(error.code)) return;
  throw error;
}

function decode({ meta }: Pick<StoredRow, 'meta'>): Pick<TargetSource, 'key' | 'createdUs'> {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  if (fields.text('format') !== format || fields.whole('version') !== 1)
    throw headFailure('format');
  return { key: fields.text('key'), createdUs: fields.whole('createdUs') };
}
