/** The SHA-256 of a signed payload that arrives in pooled chunks. */
import { createHash, type Hash, hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MultiBufferHash, shareLoan } from '#common';
import { implementations } from '#common/native/implementations';

const multiBufferBytesMin = 65_536;

export class PayloadHash {
  private readonly length: number | undefined;
  private readonly shared: MultiBufferHash | undefined;
  private alone: Hash | undefined;
  private whole: string | undefined;

  constructor(length: number | undefined, code = implementations().sha256) {
    this.length = length;
    if (code && (length ?? 0) >= multiBufferBytesMin) this.shared = new MultiBufferHash(code);
  }

  /** The caller may release the chunk at once. */
  update(chunk: Buffer): void {
    if (this.shared !== undefined) {
      const loan = shareLoan(chunk);
      this.shared.update(loan);
      this.shared.release(loan);
    } else if (chunk.length === this.length) this.whole = hash('sha256', chunk);
    else this.alone = (this.alone ?? createHash('sha256')).update(chunk);
  }

  /** Hexadecimal. Bodies that end in one turn of the event loop are hashed together. */
  async digest(): Promise<string> {
    if (this.shared !== undefined) await nextTurn();
    this.whole ??= this.shared?.digest() ?? (this.alone ?? createHash('sha256')).digest('hex');
    return this.whole;
  }

  /** Releases the chunks that are not hashed yet. */
  drop(): void {
    this.shared?.drop();
  }
}
