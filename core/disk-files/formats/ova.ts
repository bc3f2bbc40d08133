/**
 * OVA: a tar file with an OVF description, a manifest and disks, checked without unpacking.
 * Rejected are paths that escape the folder, links, devices, unlisted members, compressed disks,
 * too many members and oversized descriptions.
 */
import type { Checker } from './checker.ts';
import { type Inspection, type InspectionLimits, refuse } from './inspection.ts';
import { type OvfDisk, readOvf } from './ovf.ts';
import {
  damaged,
  isExtension,
  type Overrides,
  overridesOf,
  paddedBytes,
  parseHeader,
  type TarHeader,
  tarBlock,
} from './tar-header.ts';

const headersMax = 256;
const extensionBytesMax = 64 * 1024;
const descriptionBytesMax = 1024 * 1024;

export interface OvaMember {
  readonly name: string;
  readonly offset: number;
  readonly bytes: number;
}

export class OvaChecker implements Checker {
  readonly members: OvaMember[] = [];
  private readonly limits: InspectionLimits;
  private header = Buffer.alloc(tarBlock);
  private headerFilled = 0;
  private skip = 0;
  private at = 0;
  private ended = false;
  private headers = 0;
  private overrides: Overrides = {};
  private description: Buffer | undefined;
  /** The data that is passing, if it is the description or an extension. */
  private retained: { type: string; bytes: Buffer; filled: number } | undefined;

  constructor(limits: InspectionLimits) {
    this.limits = limits;
  }

  feed(chunk: Buffer): void {
    for (let from = 0; from < chunk.length;) {
      if (this.ended) {
        this.at += chunk.length - from;
        return;
      }
      const taken = this.skip > 0 ? this.pass(chunk, from) : this.gather(chunk, from);
      from += taken;
      this.at += taken;
      if (this.headerFilled === tarBlock) this.member();
    }
  }

  private pass(chunk: Buffer, from: number): number {
    const count = Math.min(this.skip, chunk.length - from);
    const open = this.retained;
    if (open !== undefined && open.filled < open.bytes.length)
      open.filled += chunk.copy(open.bytes, open.filled, from, from + count);
    this.skip -= count;
    return count;
  }

  private gather(chunk: Buffer, from: number): number {
    const count = chunk.copy(
      this.header,
      this.headerFilled,
      from,
      from + tarBlock - this.headerFilled,
    );
    this.headerFilled += count;
    return count;
  }

  private member(): void {
    this.headerFilled = 0;
    if (this.header.every((byte) => byte === 0)) {
      this.ended = true;
      return;
    }
    this.applyExtension();
    if (++this.headers > headersMax) throw refuse('ova', 'it has too many members');
    const header = parseHeader(this.header, this.overrides);
    this.skip = paddedBytes(header.bytes);
    if (isExtension(header.type)) {
      if (header.bytes > extensionBytesMax) throw damaged();
      this.retained = { type: header.type, bytes: Buffer.alloc(header.bytes), filled: 0 };
      return;
    }
    checkMember(header, this.overrides);
    this.overrides = {};
    // macOS's tar keeps the attributes of each file in such a member.
    if (!header.name.startsWith('._')) this.add(header);
  }

  private applyExtension(): void {
    const { retained } = this;
    this.retained = undefined;
    if (retained === undefined || !isExtension(retained.type)) return;
    const overrides = overridesOf(retained.type, retained.bytes);
    if (overrides === undefined) throw damaged();
    this.overrides = { ...this.overrides, ...overrides };
  }

  private add({ type, name, bytes }: TarHeader): void {
    if (this.members.some((member) => member.name === name))
      throw refuse('ova', `it has two members called ${name}`);
    if (this.members.length === 0) {
      if (!name.toLowerCase().endsWith('.ovf'))
        throw refuse('ova', 'its first member is not an OVF descriptor');
      if (bytes > descriptionBytesMax) throw refuse('ova', 'its OVF descriptor is too large');
      this.description = Buffer.alloc(bytes);
      this.retained = { type, bytes: this.description, filled: 0 };
    }
    this.members.push({ name, offset: this.at, bytes });
  }

  finish(totalBytes: number): Inspection {
    if (this.description === undefined || this.skip > 0 || !this.ended)
      throw refuse('ova', 'the archive is truncated');
    const disks = readOvf(this.description, 'ova', this.limits);
    for (const disk of disks)
      if (!this.members.some(({ name }) => name === disk.file))
        throw refuse('ova', `its OVF descriptor refers to the missing file ${disk.file}`);
    for (const { name } of this.members.slice(1)) this.checkNamed(name, disks);
    const [disk, another] = disks;
    if (disk === undefined) throw refuse('ova', 'its OVF descriptor lists no disk');
    if (another !== undefined) throw refuse('ova', 'it has more than one disk');
    if (this.at > totalBytes) throw refuse('ova', 'the archive is truncated');
    return { format: 'ova', virtualBytes: disk.virtualBytes, detail: disk.file };
  }

  private checkNamed(name: string, disks: readonly OvfDisk[]): void {
    if (disks.some(({ file }) => file === name)) return;
    if (/\.(mf|cert|nvram|iso|xml)$/i.test(name)) return;
    throw refuse('ova', `its OVF descriptor does not list the member ${name}`);
  }
}

function checkMember({ type, name }: TarHeader, { isSparse }: Overrides): void {
  if (isSparse === true || type === 'S')
    throw refuse('ova', 'it has a sparse member. Pack it again without --sparse');
  if (type !== '0' && type !== '\0')
    throw refuse('ova', 'it has a member that is not a regular file');
  if (!/^(?!\.\.)[^\\\p{C}]{1,255}$/u.test(name))
    throw refuse('ova', 'it has a member whose name is not allowed');
  if (name.includes('/')) throw refuse('ova', 'it has a member in a folder');
}
