/** A backup's manifest. It is written last, and the backup exists once its manifest exists. */
import { hash } from 'node:crypto';
import { Failure } from '#common';
import { Fields, headFailure, type Json, parseObject } from '../../../engine/fields.ts';
import { decodeQos, type VolumeQos } from '../../../engine/qos.ts';
import { volumeBytesMax } from '../../../engine/units.ts';
import type { BackupStore, Reading } from '../backup-types.ts';
import { damagedObject, unlessFailing } from '../failures.ts';
import { type ChainManifest, decodeChainManifest } from '../version-1/chain-format.ts';
import { readDecoded } from './backup-folder.ts';
import { decodeWrappedKey, type WrappedKey } from './backup-key.ts';
import { checkedName } from './data-object.ts';
import { regionBytes, tableRegionsMax } from './region-index.ts';

/** The data of one snapshot. */
export interface SavedPoint {
  readonly snapshot: string;
  readonly name: string;
  readonly sizeBytes: number;
  /** The allocated bytes. */
  readonly dataBytes: number;
  /** The pin's own time, which distinguishes it from a later pin with the same ID. */
  readonly pinnedUs: number;
  readonly expiresUs?: number | undefined;
  readonly tables: readonly string[];
}

export interface Manifest extends SavedPoint {
  readonly version: 2;
  readonly volume: string;
  readonly volumeName: string;
  readonly project: string;
  readonly createdUs: number;
  /**
   * The prefix of the full backup that this backup descends from, and the number of steps since.
   */
  readonly base: string;
  readonly generation: number;
  readonly shippedBytes: number;
  readonly key: WrappedKey;
  readonly settings: {
    readonly sealed: boolean;
    readonly mirror: boolean;
    readonly retentionS: number;
    readonly qos: VolumeQos;
  };
  /** Sorted by size, and then by age. */
  readonly snapshots: readonly SavedPoint[];
  readonly attachments: readonly string[];
}

export type AnyManifest = Manifest | ChainManifest;

const format = 'pileus-volume-backup';

export const manifestName = (prefix: string): string => `${prefix}/manifest`;
export const pointsOf = (manifest: Manifest): SavedPoint[] => [...manifest.snapshots, manifest];
export const tablesOf = (manifest: AnyManifest | undefined): string[] =>
  manifest?.version === 2 ? pointsOf(manifest).flatMap(({ tables }) => tables) : [];
export const keyIdOf = (manifest: AnyManifest): string | undefined =>
  (manifest.version === 1 ? manifest.encryption : manifest.key)?.keyId;

export function encodeDocument(document: object): Buffer {
  const checksum = hash('sha256', JSON.stringify(document));
  return Buffer.from(JSON.stringify({ ...document, checksum }));
}

export function checkedFields({ checksum, ...document }: Json): Fields {
  if (checksum !== hash('sha256', JSON.stringify(document))) throw headFailure('checksum');
  return new Fields(document);
}

export const encodeManifest = (manifest: Manifest) => encodeDocument({ format, ...manifest });

/** Fails with `backup-missing`, `backup-damaged`, `backup-version` or `backup-key`. */
export async function readManifest(
  { store, keyId }: Pick<Reading, 'store' | 'keyId'>,
  prefix: string,
): Promise<AnyManifest> {
  const manifest = await readDecoded(store, manifestName(prefix), decodeManifest);
  if (typeof manifest === 'number') {
    const message = `The backup ${prefix} has format version ${manifest}, of a newer release. Upgrade Pileus`;
    throw new Failure('corrupt', 'backup-version', message);
  }
  if (keyId === undefined || keyId === (keyIdOf(manifest) ?? null)) return manifest;
  const message = 'The backup is encrypted with another key. Use another backup';
  throw new Failure('denied', 'backup-key', message, { facts: { prefix } });
}

export const findManifest = (store: BackupStore, prefix: string) =>
  unlessFailing(readManifest({ store }, prefix), 'backup-missing');

export async function readChainManifest(reading: Reading, prefix: string): Promise<ChainManifest> {
  const manifest = await readManifest(reading, prefix);
  if (manifest.version === 1) return manifest;
  throw damagedObject(manifestName(prefix));
}

/** Returns only the version of a newer format. */
function decodeManifest(stored: Buffer): AnyManifest | number {
  const json = parseObject(stored.toString());
  if (json.format !== format) throw headFailure('format');
  if (json.version === 1) return decodeChainManifest(new Fields(json));
  const version = new Fields(json).whole('version');
  if (version > 2) return version;
  const fields = checkedFields(json);
  const settings = new Fields(fields.object('settings') ?? {});
  return {
    version: 2,
    ...decodePoint(fields),
    volume: fields.text('volume'),
    volumeName: fields.text('volumeName'),
    project: fields.text('project'),
    createdUs: fields.whole('createdUs'),
    base: fields.text('base'),
    generation: fields.whole('generation'),
    shippedBytes: fields.whole('shippedBytes'),
    key: decodeWrappedKey(fields),
    settings: {
      sealed: settings.flag('sealed'),
      mirror: settings.flag('mirror'),
      retentionS: settings.whole('retentionS'),
      qos: decodeQos(settings.object('qos') ?? {}),
    },
    snapshots: fields.list('snapshots').map((one) => decodePoint(new Fields(one))),
    attachments: fields.texts('attachments'),
  };
}

function decodePoint(fields: Fields): SavedPoint {
  const sizeBytes = fields.whole('sizeBytes');
  const tables = fields.texts('tables').map(checkedName);
  if (sizeBytes > volumeBytesMax) throw headFailure('sizeBytes');
  if (tables.length > Math.ceil(sizeBytes / regionBytes / tableRegionsMax))
    throw headFailure('tables');
  return {
    snapshot: fields.text('snapshot'),
    name: fields.text('name'),
    sizeBytes,
    dataBytes: fields.whole('dataBytes'),
    pinnedUs: fields.whole('pinnedUs'),
    expiresUs: fields.maybeWhole('expiresUs'),
    tables,
  };
}
