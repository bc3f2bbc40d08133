/** The part of the thread's spare memory that uploads may take: up to `spareBodyBytes`. */
import { type MemoryBudget, Shares } from '#common';

export type SpareBodyMemory = Pick<Shares, 'hasRoomFor' | 'tryTake' | 'release'>;

export function spareBodyMemory(bytesMax: number, memory: MemoryBudget): SpareBodyMemory {
  const pools = [new Shares(bytesMax), memory.spare];
  const hasRoomFor = (account: string, bytes?: number) =>
    pools.every((pool) => pool.hasRoomFor(account, bytes));
  return {
    hasRoomFor,
    tryTake: (account, bytes) =>
      hasRoomFor(account, bytes) && pools.every((pool) => pool.tryTake(account, bytes)),
    release: (account, bytes) => {
      for (const pool of pools) pool.release(account, bytes);
    },
  };
}
