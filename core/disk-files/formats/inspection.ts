/** The result of an inspection, and the failures that reject a file. */
import { Failure } from '#common';

export type ContentFormat =
  | 'raw'
  | 'qcow2'
  | 'iso'
  | 'vdi'
  | 'vhd'
  | 'vhdx'
  | 'vmdk'
  | 'ova'
  | 'ovf'
  /** A container's archive or snapshot. Users cannot have written its volume's blocks. */
  | 'container'
  | 'luks';

export interface Inspection {
  readonly format: ContentFormat;
  /** The size of the disk that a guest would see. */
  readonly virtualBytes: number;
  /** The subformat of a VMDK, or the name of an OVA's disk. */
  readonly detail?: string;
}

export interface InspectionLimits {
  readonly virtualBytesMax: number;
  /** With `docker`, an archive is a container image instead of raw bytes. */
  readonly containerFormat?: string | undefined;
  /** Nobody has said that the file is raw, so an archive or a web page is rejected. */
  readonly isUndeclared?: boolean;
}

/** `reason` is shown to the client, so it may quote only a short piece of the file. */
export function refuse(format: ContentFormat | 'file', reason: string, remedy = ''): Failure {
  return new Failure('invalid', 'image-refused', `${format}: ${reason}${remedy && `. ${remedy}`}`, {
    facts: { format, reason },
    worded: true,
  });
}

/** For a disk whose data is partly in other files, which an upload must not make Pileus read. */
export const refuseDependent = (format: ContentFormat, reason: string): Failure =>
  refuse(format, reason, 'Make one file of it first: qemu-img convert -O qcow2 FILE whole.qcow2');

export function notADisk(format: string): Failure {
  const reason = `The file is in the format ${format}, which is not a supported disk format. Check the download, and unpack or convert it. To use its bytes as they are, declare the format raw`;
  return new Failure('invalid', 'image-refused', reason, { facts: { reason }, worded: true });
}

/** Rejects a size from a header that is implausible or above the limit. */
export function checkedSize(
  format: ContentFormat,
  bytes: bigint,
  { virtualBytesMax }: InspectionLimits,
): number {
  if (bytes > BigInt(virtualBytesMax))
    throw refuse(
      format,
      `its virtual size of ${bytes} bytes exceeds the limit of ${virtualBytesMax}`,
    );
  if (bytes <= 0n) throw refuse(format, 'its virtual size is zero');
  return Number(bytes);
}

/** Printable text of a header field, ended by its first NUL. */
export function fieldText(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString('latin1', 0, end < 0 ? bytes.length : end);
}
