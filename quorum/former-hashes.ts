/**
 * The placement hashes of names that were stored under another master key
 * (docs/formats/former-hashes.md). An open-addressing table, whose memory is also its file.
 */
import { crc32 } from 'node:zlib';

const magic = Buffer.from('PILEUSFH\x01\x00\x00\x00', 'latin1');
const headBytes = 16;
const slotBytes = 12;

export class FormerHashes {
  private slots: Buffer;
  private added = 0;

  constructor(slots: Buffer = Buffer.alloc(64 * slotBytes)) {
    this.slots = slots;
  }

  /** Undefined if the file is corrupt, or of a newer release. The result is only for `find`. */
  static decode(file: Buffer): FormerHashes | undefined {
    if (file.length <= headBytes || !file.subarray(0, magic.length).equals(magic)) return undefined;
    const slots = file.subarray(headBytes);
    return file.readUInt32LE(magic.length) === crc32(slots) ? new FormerHashes(slots) : undefined;
  }

  encode(): Buffer {
    const file = Buffer.concat([magic, Buffer.alloc(4), this.slots]);
    file.writeUInt32LE(crc32(this.slots), magic.length);
    return file;
  }

  /** `digest` is the name's 64-bit hash under the present key. */
  find(digest: bigint): number | undefined {
    const at = this.slotOf(digest);
    return this.slots.readBigUInt64LE(at) === 0n ? undefined : this.slots.readUInt32LE(at + 8);
  }

  add(digest: bigint, hash: number): void {
    const at = this.slotOf(digest);
    if (this.slots.readBigUInt64LE(at) !== 0n) return;
    this.slots.writeBigUInt64LE(digest | 1n, at);
    this.slots.writeUInt32LE(hash, at + 8);
    if (++this.added * slotBytes > 0.75 * this.slots.length) this.grow();
  }

  /** The offset of the digest's slot, or of the empty slot where it belongs. */
  private slotOf(digest: bigint): number {
    const { slots } = this;
    const count = slots.length / slotBytes;
    for (let slot = Number(digest >> 32n) % count; ; slot = (slot + 1) % count) {
      const stored = slots.readBigUInt64LE(slot * slotBytes);
      if (stored === 0n || stored === (digest | 1n)) return slot * slotBytes;
    }
  }

  private grow(): void {
    const old = this.slots;
    this.slots = Buffer.alloc(2 * old.length);
    for (let at = 0; at < old.length; at += slotBytes) {
      const digest = old.readBigUInt64LE(at);
      if (digest !== 0n) old.copy(this.slots, this.slotOf(digest), at, at + slotBytes);
    }
  }
}
