/**
 * Attachments authorize NBD access. Their credentials are derived from the cluster secret and a
 * nonce in the attachment's row, so deleting the row revokes them.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { type Clock, Failure, type Random, randomHex, randomUuid } from '#common';
import type { RowRef, Tables } from '#quorum';
import { Fields, headFailure, parseObject } from '../engine/fields.ts';
import { isVolumeId } from '../engine/head/head.ts';
import type { Attachment, AttachmentCredentials, AttachRequest } from './service.ts';

export const attachmentTable = 'volume-attach';
export const useNotedEveryMs = 600_000;
const attachmentsMax = 1000;
const idPattern = /^[0-9a-zA-Z_-]{1,64}$/;

export interface AttachmentsOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly random: Random;
  readonly secret: Buffer;
}

interface AttachmentRow extends Attachment {
  readonly nonce: string;
  /** During a handover: the nonce of the next client's credentials. */
  readonly next?: string;
  /** Absent in the rows of releases to 0.5.0. */
  readonly multiattach?: boolean | undefined;
  /**
   * Once the attachment has been taken: the generation that `nonce` was issued for
   * (`holder/holdings.ts`).
   */
  readonly generation?: number | undefined;
}

/** An attachment, with the nonce of the credentials that the client presented. */
export type AuthenticatedAttachment = Omit<AttachmentRow, 'next'>;

type RowChange = (row: AttachmentRow) => AttachmentRow;
type TagUse = 'export' | 'tls-export';

/** Attaching may use the devices' reserve, so that a full cluster stays readable. */
const forReading = { frees: true } as const;

export class Attachments {
  private readonly options: AttachmentsOptions;

  constructor(options: AttachmentsOptions) {
    this.options = options;
  }

  /** Idempotent: an existing attachment with this ID keeps its mode and credentials. */
  async attach(request: AttachRequest): Promise<AttachmentCredentials> {
    const { tables, clock, random } = this.options;
    const { volume, mode = 'rw', note = '', id = randomUuid(random), multiattach } = request;
    const { snapshot, record } = request;
    const held = record !== undefined && { record };
    if (request.replaces === true)
      return this.withSecrets(await this.change(volume, id, (row) => ({ ...row, ...held })));
    if (!idPattern.test(id) || note.length > 1024) {
      const message = 'An attachment ID may contain only letters, digits, - and _';
      throw new Failure('invalid', 'bad-attachment', message);
    }
    const row: AttachmentRow = {
      id,
      volume,
      ...(snapshot === undefined ? { mode } : { mode: 'ro', snapshot }),
      note,
      createdUs: clock.nowUs(),
      nonce: randomHex(random, 16),
      multiattach: multiattach ?? false,
      ...held,
    };
    let stored = row;
    await tables.update(
      refOf(volume, id),
      (present) => {
        stored = present === undefined ? row : decodeRow(present.meta);
        const isCurrent = multiattach === undefined || multiattach === stored.multiattach;
        const isHeld = record === undefined || stored.record !== undefined;
        if (present !== undefined && isCurrent && isHeld) return 'keep';
        stored = { ...held, ...stored, multiattach: multiattach ?? stored.multiattach };
        return { meta: encodeRow(stored), bytes: 0, body: Buffer.alloc(0) };
      },
      forReading,
    );
    return this.withSecrets(stored);
  }

  async credentials(volume: string, id: string): Promise<AttachmentCredentials> {
    return this.withSecrets(await this.get(volume, id));
  }

  async get(volume: string, id: string): Promise<AuthenticatedAttachment> {
    const row = await this.find(volume, id);
    if (row !== undefined) return row;
    throw missingAttachment(volume, id);
  }

  /** Issues a second set of credentials for a handover. Idempotent until `settle`. */
  async offer(volume: string, id: string): Promise<AttachmentCredentials> {
    const nonce = randomHex(this.options.random, 16);
    const row = await this.change(volume, id, (present) => ({ next: nonce, ...present }));
    return this.withSecrets({ ...row, nonce: row.next ?? row.nonce });
  }

  /** Ends a handover, and returns the nonce of the credentials that remain valid. */
  async settle(volume: string, id: string, keep: 'next' | 'present'): Promise<string> {
    const { nonce } = await this.change(volume, id, ({ next, ...present }) =>
      keep === 'next' && next !== undefined ? { ...present, nonce: next } : present,
    );
    return nonce;
  }

  /**
   * Replaces the credentials, unless a later generation has replaced them. Returns the valid nonce,
   * if any.
   */
  async issue(volume: string, id: string, generation: number): Promise<string | undefined> {
    const nonce = randomHex(this.options.random, 16);
    const row = await this.changeIfFound(volume, id, ({ next: _ended, ...present }) =>
      (present.generation ?? 0) >= generation ? present : { ...present, nonce, generation },
    );
    return row?.nonce;
  }

  private async change(volume: string, id: string, change: RowChange): Promise<AttachmentRow> {
    const after = await this.changeIfFound(volume, id, change);
    if (after !== undefined) return after;
    throw missingAttachment(volume, id);
  }

  private async changeIfFound(
    volume: string,
    id: string,
    change: RowChange,
  ): Promise<AttachmentRow | undefined> {
    let after: AttachmentRow | undefined;
    await this.options.tables.update(
      refOf(volume, id),
      (present) => {
        after = present === undefined ? undefined : change(decodeRow(present.meta));
        if (after === undefined) return 'keep';
        return { meta: encodeRow(after), bytes: 0, body: Buffer.alloc(0) };
      },
      forReading,
    );
    return after;
  }

  async list(volume: string): Promise<Attachment[]> {
    const rows = await exportAttachments(this.options.tables, volume);
    return rows.map((text) => withoutNonces(decodeRow(Buffer.from(text))));
  }

  async findRecord(volume: string, id: string): Promise<string | undefined> {
    return (await this.find(volume, id))?.record;
  }

  async noteUse(volume: string, id: string): Promise<void> {
    const usedUs = this.options.clock.nowUs();
    const row = await this.find(volume, id);
    if (row !== undefined && Math.abs(usedUs - (row.usedUs ?? 0)) >= useNotedEveryMs * 1000)
      await this.changeIfFound(volume, id, (present) => ({ ...present, usedUs }));
  }

  async revoke(volume: string, id: string): Promise<void> {
    await this.options.tables.delete(refOf(volume, id));
  }

  /** The attachment for an export name. Undefined if the name is invalid or revoked. */
  async authenticate(
    exportName: string,
    { tls } = { tls: false },
  ): Promise<AuthenticatedAttachment | undefined> {
    const [volume = '', id = '', tag = '', more] = exportName.split('.');
    if (more !== undefined || !isVolumeId(volume) || !idPattern.test(id)) return undefined;
    const row = await this.find(volume, id);
    if (row === undefined) return undefined;
    const uses: readonly TagUse[] = tls ? ['export', 'tls-export'] : ['export'];
    const nonce = noncesOf(row).find((one) =>
      uses.some((use) => same(tag, this.tag(use, { ...row, nonce: one }))),
    );
    return nonce === undefined ? undefined : authenticated(row, nonce);
  }

  /** Derives an identity's pre-shared key, without checking that the attachment exists. */
  pskOf(identity: string): Buffer {
    return this.derive(`psk/${identity}`);
  }

  /** The attachment for an authenticated PSK identity. */
  async identified(identity: string): Promise<AuthenticatedAttachment | undefined> {
    const [volume = '', id = '', nonce = '', more] = identity.split('.');
    if (more !== undefined || !isVolumeId(volume) || !idPattern.test(id)) return undefined;
    const row = await this.find(volume, id);
    return row !== undefined && noncesOf(row).includes(nonce)
      ? authenticated(row, nonce)
      : undefined;
  }

  private async find(volume: string, id: string): Promise<AttachmentRow | undefined> {
    const row = await this.options.tables.get(refOf(volume, id));
    return row === undefined ? undefined : decodeRow(row.meta);
  }

  private withSecrets(row: AttachmentRow): AttachmentCredentials {
    const pskIdentity = `${row.volume}.${row.id}.${row.nonce}`;
    return {
      ...withoutNonces(row),
      exportName: `${row.volume}.${row.id}.${this.tag('export', row)}`,
      tlsExportName: `${row.volume}.${row.id}.${this.tag('tls-export', row)}`,
      pskIdentity,
      pskKey: this.pskOf(pskIdentity).toString('hex'),
      multiattach: row.multiattach,
    };
  }

  private tag(use: TagUse, row: AttachmentRow): string {
    return this.derive(`${use}/${row.volume}/${row.id}/${row.nonce}`).toString('hex');
  }

  private derive(what: string): Buffer {
    return createHmac('sha256', this.options.secret).update(what).digest();
  }
}

/** The rows, for a backup. Their nonces are useless without the cluster's secret. */
export async function exportAttachments(tables: Tables, volume: string): Promise<string[]> {
  const request = { table: attachmentTable, partition: volume, limit: attachmentsMax };
  return (await tables.list(request)).entries.flatMap(({ row }) => row?.meta.toString() ?? []);
}

export async function importAttachment(tables: Tables, volume: string, text: string) {
  const row = { ...decodeRow(Buffer.from(text)), volume };
  await tables.put(refOf(volume, row.id), {
    meta: encodeRow(row),
    bytes: 0,
    body: Buffer.alloc(0),
  });
  return row;
}

function same(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}

const noncesOf = ({ nonce, next }: AttachmentRow): string[] =>
  next === undefined ? [nonce] : [nonce, next];

export const missingAttachment = (volumeId: string, attachment: string) =>
  new Failure(
    'missing',
    'attachment-missing',
    'Attachment not found. List attachments with `pileus volume attachments`',
    { facts: { volumeId, attachment } },
  );

function withoutNonces(row: AttachmentRow): Attachment {
  const { id, volume, mode, note, createdUs, snapshot, record, usedUs } = row;
  const optional = { ...(snapshot !== undefined && { snapshot }), ...(record && { record }) };
  return { id, volume, mode, note, createdUs, ...optional, ...(usedUs && { usedUs }) };
}

function authenticated(row: AttachmentRow, nonce: string): AuthenticatedAttachment {
  return { ...withoutNonces(row), nonce, multiattach: row.multiattach, generation: row.generation };
}

function refOf(volume: string, id: string): RowRef {
  return { table: attachmentTable, partition: volume, sort: id };
}

/** An older gateway must refuse a snapshot's attachment, or it would serve the volume instead. */
function encodeRow(row: AttachmentRow): Buffer {
  const version = row.snapshot === undefined ? 1 : 2;
  return Buffer.from(JSON.stringify({ format: 'pileus-volume-attachment', version, ...row }));
}

function decodeRow(meta: Buffer): AttachmentRow {
  const json = parseObject(meta.toString('utf8'));
  const fields = new Fields(json);
  const version = fields.whole('version');
  if (fields.text('format') !== 'pileus-volume-attachment' || ![1, 2].includes(version))
    throw headFailure('format');
  const mode = fields.text('mode');
  if (mode !== 'rw' && mode !== 'ro') throw headFailure('mode');
  const next = fields.maybeText('next');
  return {
    id: fields.text('id'),
    volume: fields.text('volume'),
    mode,
    note: fields.text('note'),
    createdUs: fields.whole('createdUs'),
    nonce: fields.text('nonce'),
    ...(next === undefined ? {} : { next }),
    ...(json.record !== undefined && { record: fields.text('record') }),
    ...(json.usedUs !== undefined && { usedUs: fields.whole('usedUs') }),
    ...(version === 2 && { snapshot: fields.text('snapshot') }),
    ...(typeof json.multiattach === 'boolean' && { multiattach: json.multiattach }),
    ...(json.generation !== undefined && { generation: fields.whole('generation') }),
  };
}
