/** A test double of shared memory. `survivors` is the state after the process is killed. */
import type { KeptMemory } from './kept-memory.ts';

export class MemoryKept implements KeptMemory {
  readonly path = '/dev/shm/simulated';
  outlivesProcess = true;
  isLost = false;
  wasLost = false;
  private readonly there = new Map<string, Buffer>();
  bytesMax = Number.POSITIVE_INFINITY;

  get bytes(): number {
    return [...this.there.values()].reduce((sum, memory) => sum + memory.length, 0);
  }

  freeBytes(): number {
    return this.bytesMax - this.bytes;
  }

  survivors(): MemoryKept {
    const copy = new MemoryKept();
    for (const [name, memory] of this.there) copy.there.set(name, Buffer.from(memory));
    return copy;
  }

  make(name: string, bytes: number): Buffer | undefined {
    if (this.isLost || this.bytes + bytes > this.bytesMax) return undefined;
    const memory = Buffer.from(new ArrayBuffer(bytes));
    this.there.set(name, memory);
    return memory;
  }

  remove(name: string): void {
    this.there.delete(name);
  }

  list(): string[] {
    return [...this.there.keys()];
  }

  read(name: string, target: Uint8Array, position: number): number {
    const memory = this.there.get(name)?.subarray(position, position + target.length);
    if (memory !== undefined) target.set(memory);
    return memory?.length ?? 0;
  }

  close(): void {}
}
