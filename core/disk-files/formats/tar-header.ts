/** The headers of an OVA's members: ustar, with the extensions of pax and GNU tar. */
import { refuse } from './inspection.ts';

export const tarBlock = 512;

/** What an extension says about the member that follows it. */
export interface Overrides {
  readonly name?: string;
  readonly bytes?: number;
  readonly isSparse?: boolean;
}

export interface TarHeader {
  readonly type: string;
  readonly name: string;
  readonly bytes: number;
}

/** The pax headers for one member and for all members, and GNU's long name. */
export const isExtension = (type: string): boolean => ['x', 'g', 'L'].includes(type);

export const paddedBytes = (bytes: number): number => Math.ceil(bytes / tarBlock) * tarBlock;

export function parseHeader(header: Buffer, overrides: Overrides): TarHeader {
  let sum = 0;
  for (let at = 0; at < tarBlock; at++) sum += at >= 148 && at < 156 ? 0x20 : (header[at] ?? 0);
  if (octal(header.subarray(148, 156)) !== sum) throw damaged();
  const type = typeOf(header);
  const size = header.subarray(124, 136);
  if (isExtension(type)) return { type, name: '', bytes: sizeOf(size) };
  return { type, name: nameOf(header, overrides), bytes: overrides.bytes ?? sizeOf(size) };
}

/** Undefined if the extension is damaged. */
export function overridesOf(type: string, data: Buffer): Overrides | undefined {
  if (type === 'L') return { name: textOf(data) };
  const records = new Map<string, string>();
  for (let at = 0; at < data.length;) {
    const [start, length, key] =
      /^(\d+) ([^=]+)=/.exec(data.toString('latin1', at, at + 512)) ?? [];
    const end = at + Number(length);
    if (start === undefined || key === undefined || end <= at + start.length) return undefined;
    if (data[end - 1] !== 0x0a) return undefined;
    records.set(key, data.toString('utf8', at + start.length, end - 1));
    at = end;
  }
  const [name, size] = [records.get('path'), records.get('size')];
  if (size !== undefined && !/^\d{1,15}$/.test(size)) return undefined;
  const overrides = {
    ...(name !== undefined && { name }),
    ...(size !== undefined && { bytes: Number(size) }),
    ...(records.keys().some((key) => key.startsWith('GNU.sparse.')) && { isSparse: true }),
  };
  // Readers disagree about a name or size for all members.
  return type === 'g' && Object.keys(overrides).length > 0 ? undefined : overrides;
}

/** Never fails, because the file may be any other archive. */
export function findFirstMember(head: Buffer): string | undefined {
  let overrides: Overrides = {};
  for (let at = 0; head.toString('latin1', at + 257, at + 262) === 'ustar';) {
    const header = head.subarray(at, at + tarBlock);
    if (!isExtension(typeOf(header))) return nameOf(header, overrides);
    const bytes = Math.abs(Number.parseInt(textOf(header.subarray(124, 136)), 8));
    const data = head.subarray(at + tarBlock, at + tarBlock + bytes);
    if (data.length !== bytes) return undefined;
    overrides = { ...overrides, ...overridesOf(typeOf(header), data) };
    at += tarBlock + paddedBytes(bytes);
  }
  return undefined;
}

const typeOf = (header: Buffer): string => header.toString('latin1', 156, 157);

const textOf = (field: Buffer): string => field.toString('utf8').split('\0', 1).join('');

function nameOf(header: Buffer, { name }: Overrides): string {
  const hasFolder = header.toString('latin1', 257, 263) === 'ustar\0' && header[345] !== 0;
  const folder = hasFolder ? `${textOf(header.subarray(345, 500))}/` : '';
  return (name ?? folder + textOf(header.subarray(0, 100))).replace(/^\.\//, '');
}

/** Octal text, or GNU's binary form for more than 8 GiB. */
function sizeOf(field: Buffer): number {
  if (((field[0] ?? 0) & 0x80) === 0) return octal(field);
  if (field.readUInt32BE(0) !== 0x8000_0000) throw refuse('ova', 'a member has an invalid size');
  const bytes = field.readBigUInt64BE(4);
  if (bytes > 1n << 50n) throw refuse('ova', 'a member has an invalid size');
  return Number(bytes);
}

function octal(field: Buffer): number {
  const text = textOf(field).trim();
  if (!/^[0-7]{1,12}$/.test(text)) throw damaged();
  return Number.parseInt(text, 8);
}

export const damaged = () => refuse('ova', 'a tar header is damaged');
