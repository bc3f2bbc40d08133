/** Swift's `.ring.gz`: writes format 1, and reads 1 and 2 (`docs/formats/ring-file.md`). */
import { endianness } from 'node:os';
import { gunzipSync, gzipSync } from 'node:zlib';
import { Failure } from '#common';
import {
  asRecord,
  type DiskClass,
  integerField,
  parseClass,
  parseDevice,
  type RingDevice,
} from './device.ts';
import { joinedRows } from './halves.ts';
import { deviceIdMax, headerBytesMax, partPowerMax, replicasMax, slotsMax } from './limits.ts';
import { type FragmentTable, Ring } from './placement.ts';
import { badRingFile, narrowDeviceIds, parseJson, readSections } from './ring-sections.ts';

const magic = 'R1NG';
const formatVersion = 1;
/** Magic, version and header length. */
const preambleBytes = 10;

export type ByteOrder = 'little' | 'big';

/** Deterministic: the same ring and byte order give the same bytes. */
export function encodeRingFile(ring: Ring, byteOrder: ByteOrder = machineOrder): Buffer {
  const header = Buffer.from(pythonJson(headerOf(ring, byteOrder)), 'ascii');
  const preamble = Buffer.alloc(preambleBytes);
  preamble.write(magic, 'ascii');
  preamble.writeUInt16BE(formatVersion, 4);
  preamble.writeUInt32BE(header.length, 6);
  const rows = ring.rows.map((row) => bytesOf(row.subarray(0, 2 ** ring.partPower), byteOrder));
  return gzipSync(Buffer.concat([preamble, header, ...rows]), { level: 6 });
}

function bytesOf(row: Uint16Array, byteOrder: ByteOrder): Buffer {
  const bytes = Buffer.from(row.buffer, row.byteOffset, row.byteLength);
  return byteOrder === machineOrder ? bytes : Buffer.from(bytes).swap16();
}

function rowOf(bytes: Buffer, byteOrder: ByteOrder): Uint16Array {
  // Copied, because a 16-bit array must start at an even address.
  const row = new Uint16Array(Math.trunc(bytes.length / 2));
  const copy = Buffer.from(row.buffer);
  bytes.copy(copy);
  if (byteOrder !== machineOrder) copy.swap16();
  return row;
}

/** Malformed input is a `corrupt` failure. */
export function decodeRingFile(file: Uint8Array): Ring {
  const raw = unpack(file);
  if (raw.length < preambleBytes || raw.toString('latin1', 0, 4) !== magic) {
    throw badRingFile('This is not a ring file: it does not begin with R1NG');
  }
  const version = raw.readUInt16BE(4);
  if (version === 2) return decodeSections(raw);
  if (version !== formatVersion) {
    const message = 'Unsupported ring file version. Write the ring in format 1 or 2';
    throw new Failure('invalid', 'ring-file-version', message, {
      facts: { version, readable: '1, 2' },
    });
  }
  const headerBytes = raw.readUInt32BE(6);
  const rowsStart = preambleBytes + headerBytes;
  if (headerBytes > headerBytesMax || rowsStart > raw.length) {
    throw badRingFile('The header of the ring file is truncated', { headerBytes });
  }
  const header = readHeader(parseJson(raw.subarray(preambleBytes, rowsStart)));
  return readRows(header, raw.subarray(rowsStart));
}

function decodeSections(raw: Buffer): Ring {
  const section = readSections(raw);
  const fields = asRecord(parseJson(section('swift/ring/metadata')), 'header');
  const width = integerField(fields, 'dev_id_bytes', 'header', 8);
  const numbers = narrowDeviceIds(section('swift/ring/assignments'), width);
  const rowBytes = 2 ** (32 - integerField(fields, 'part_shift', 'header', 32)) * 2;
  const header = readHeader({
    ...fields,
    devs: parseJson(section('swift/ring/devices')),
    byteorder: 'big',
    replica_count: Math.ceil(numbers.length / rowBytes),
  });
  return readRows(header, numbers);
}

const machineOrder: ByteOrder = endianness() === 'LE' ? 'little' : 'big';

interface Header {
  readonly devices: readonly (RingDevice | undefined)[];
  readonly partPower: number;
  readonly rowCount: number;
  readonly byteOrder: ByteOrder;
  readonly version: number | undefined;
  readonly nextPartPower: number | undefined;
  readonly tables: readonly FragmentTable[];
  readonly doublings: number;
  readonly classes: readonly DiskClass[] | undefined;
  readonly bulkRows: readonly Uint16Array[];
}

function unpack(file: Uint8Array): Buffer {
  const maxOutputLength = slotsMax * 2 + headerBytesMax + preambleBytes;
  try {
    return gunzipSync(file, { maxOutputLength });
  } catch (cause) {
    const message = 'The ring file cannot be decompressed. Copy or build it again';
    throw new Failure('corrupt', 'bad-ring-file', message, { cause });
  }
}

function readHeader(document: unknown): Header {
  const row = asRecord(document, 'header');
  const byteOrder = row.byteorder ?? machineOrder;
  if (byteOrder !== 'little' && byteOrder !== 'big')
    throw badRingFile('The ring file has an unknown byte order');
  const partShift = integerField(row, 'part_shift', 'header', 32);
  if (partShift < 32 - partPowerMax)
    throw badRingFile('The part power of the ring file is too large', { partShift });
  return {
    devices: parseDevices(row.devs),
    partPower: 32 - partShift,
    rowCount: integerField(row, 'replica_count', 'header', replicasMax),
    byteOrder,
    version: optional(row, 'version', Number.MAX_SAFE_INTEGER),
    nextPartPower: optional(row, 'next_part_power', 32),
    tables: listOf(row.fragment_tables ?? [], 'fragment_tables').map(parseTable),
    doublings: optional(row, 'doublings', partPowerMax) ?? 0,
    classes:
      row.classes === undefined
        ? undefined
        : listOf(row.classes, 'classes').map((one) => parseClass(one, 'classes')),
    bulkRows: parseRows(row.bulk_rows ?? [], 'bulk_rows'),
  };
}

function listOf(value: unknown, name: string): unknown[] {
  if (Array.isArray(value)) return value;
  throw badRingFile(`The field ${name} of the ring file is not a list`);
}

const parseRows = (value: unknown, name: string): Uint16Array[] =>
  listOf(value, name).map((text) => rowOf(Buffer.from(String(text), 'base64'), 'big'));

const rowJson = (row: Uint16Array): string => bytesOf(row, 'big').toString('base64');

function parseTable(value: unknown): FragmentTable {
  const table = asRecord(value, 'fragment_tables');
  const rows = parseRows(table.rows, 'rows');
  if (table.devices === undefined) return { rows };
  const idOf = (id: unknown) => integerField({ id }, 'id', 'fragment_tables', deviceIdMax);
  return { rows, devices: listOf(table.devices, 'devices').map(idOf) };
}

const tableJson = ({ rows, devices }: FragmentTable): Json => ({
  ...(devices && { devices }),
  rows: rows.map(rowJson),
});

function optional(row: Readonly<Record<string, unknown>>, name: string, max: number) {
  return row[name] == null ? undefined : integerField(row, name, 'header', max);
}

function parseDevices(value: unknown): (RingDevice | undefined)[] {
  if (!Array.isArray(value)) throw badRingFile('The ring file has no list of devices');
  if (value.length > deviceIdMax + 1) throw badRingFile('The ring file has too many devices');
  return value.map((entry, index) =>
    entry === null ? undefined : parseDevice(entry, `devs[${index}]`),
  );
}

/** All rows are full but the last, which takes what is left. */
function readRows(header: Header, bytes: Buffer): Ring {
  const rowBytes = 2 ** header.partPower * 2;
  const longest = rowBytes * header.rowCount;
  const shortest = longest - rowBytes;
  if (bytes.length <= shortest || bytes.length > longest || bytes.length % 2 === 1) {
    throw badRingFile('The number of assignments in the ring file does not match its header', {
      bytes: bytes.length,
      expected: longest,
    });
  }
  const rows = Array.from({ length: header.rowCount }, (_, index) =>
    rowOf(bytes.subarray(index * rowBytes, (index + 1) * rowBytes), header.byteOrder),
  );
  const { bulkRows } = header;
  return new Ring({ ...header, rows: bulkRows.length > 0 ? joinedRows(rows, bulkRows) : rows });
}

function headerOf(ring: Ring, byteOrder: ByteOrder): Json {
  return {
    byteorder: byteOrder,
    ...(ring.classes && {
      classes: ring.classes,
      bulk_rows: ring.rows.map((row) => rowJson(row.subarray(2 ** ring.partPower))),
    }),
    devs: ring.devices.map((device) => (device === undefined ? null : deviceJson(device))),
    ...(ring.doublings > 0 && { doublings: ring.doublings }),
    ...(ring.tables.length > 0 && { fragment_tables: ring.tables.map(tableJson) }),
    ...(ring.nextPartPower === undefined ? {} : { next_part_power: ring.nextPartPower }),
    part_shift: 32 - ring.partPower,
    replica_count: ring.rows.length,
    ...(ring.version === undefined ? {} : { version: ring.version }),
  };
}

function deviceJson(device: RingDevice): Json {
  return {
    ...(device.chosenClass && { chosen_class: device.chosenClass }),
    ...(device.detectedClass && { class: device.detectedClass }),
    device: device.device,
    id: device.id,
    ip: device.ip,
    meta: device.meta,
    port: device.port,
    region: device.region,
    replication_ip: device.replicationIp,
    replication_port: device.replicationPort,
    weight: new Float(device.weight),
    zone: device.zone,
  };
}

/** A number that is written with its decimal point even when whole. */
class Float {
  readonly value: number;
  constructor(value: number) {
    this.value = value;
  }
}

type Json = null | string | number | Float | readonly Json[] | { readonly [name: string]: Json };

/** JSON as Swift writes it (sorted keys, ASCII, spaced separators), for identical files. */
function pythonJson(value: Json): string {
  if (value === null || typeof value === 'number') return String(value);
  if (typeof value === 'string') return asciiString(value);
  if (value instanceof Float) {
    return Number.isInteger(value.value) ? value.value.toFixed(1) : String(value.value);
  }
  if (isList(value)) return `[${value.map(pythonJson).join(', ')}]`;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${entries.map(([name, one]) => `${asciiString(name)}: ${pythonJson(one)}`).join(', ')}}`;
}

function isList(value: Json): value is readonly Json[] {
  return Array.isArray(value);
}

function asciiString(text: string): string {
  return JSON.stringify(text).replace(
    /[\u007f-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
