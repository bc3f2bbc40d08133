/** CRC32C, which guards what is stored, and CRC64NVME, which S3 gives objects, each by the fastest implementation that passes its self-test. */
import { Buffer } from 'node:buffer';
import { crc32c as byInstruction } from '@node-rs/crc32';
import { type Crc32cCode, type Crc64Code, isCrc32cRight, isCrc64Right } from './crc-code.ts';
import { findIsal } from './isal.ts';
import { portableCrcs } from './portable.ts';

interface Crcs {
  readonly crc32c: Crc32cCode;
  readonly crc64: Crc64Code;
}

/** Below this the call costs more than the bytes, and a command that sums nothing longer loads no library. */
const chosenBytesMin = 256;

let chosen: Crcs | undefined;

/** Text is taken as UTF-8. `before`: the CRC of what came before these bytes. */
export function crc32c(data: Uint8Array | string, before = 0): number {
  if (typeof data === 'string' || data.length < chosenBytesMin) return byInstruction(data, before);
  return crcs().crc32c.crc32c(data, before);
}

export class Crc64Nvme {
  private readonly sum = new Uint32Array(2);

  update(data: Uint8Array): void {
    if (data.length > 0) crcs().crc64.crc64(data, this.sum);
  }

  /** Big-endian. */
  digest(): Buffer {
    const sum = Buffer.allocUnsafe(8);
    sum.writeUInt32BE(this.sum[1] ?? 0, 0);
    sum.writeUInt32BE(this.sum[0] ?? 0, 4);
    return sum;
  }
}

/** The names of the implementations that this thread uses. */
export function crcImplementations(): { readonly crc32c: string; readonly crc64nvme: string } {
  return { crc32c: crcs().crc32c.name, crc64nvme: crcs().crc64.name };
}

function crcs(): Crcs {
  chosen ??= choose();
  return chosen;
}

function choose(): Crcs {
  const isal = findIsal();
  return {
    crc32c: [isal.crc32c].find((code) => code && isCrc32cRight(code)) ?? portableCrcs,
    crc64: [isal.crc64].find((code) => code && isCrc64Right(code)) ?? portableCrcs,
  };
}
