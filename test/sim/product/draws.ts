/** Random streams that depend only on a seed and a purpose, and choices from them. */
import { createHash } from 'node:crypto';
import { type Random, seededRandom } from '#common';

export function streamOf(seed: number, purpose: string): Random {
  const random = seededRandom(
    createHash('md5').update(`${seed} ${purpose}`).digest().readInt32LE(),
  );
  // Reserves of megabytes are random only so that no file system compresses them.
  const bytes = (count: number) =>
    count > 4096 ? Buffer.alloc(count, random.bytes(61)) : random.bytes(count);
  return { ...random, bytes };
}

export function pick<T>(random: Random, choices: readonly T[]): T {
  const choice = choices[random.below(choices.length)];
  if (choice === undefined) throw new RangeError('nothing to choose from');
  return choice;
}

/** Each order of magnitude is equally likely. */
export const between = (random: Random, least: number, most: number): number =>
  least * (most / least) ** random.unit();
