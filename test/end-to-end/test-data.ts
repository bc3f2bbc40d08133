/** Contents for the end-to-end tests, which replay from the seed. */
import { hash } from 'node:crypto';
import { seededRandom } from '#common';

export const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);
export const mib = 2 ** 20;

const random = seededRandom(seed);

export const bytesOf = (length: number): Buffer => random.bytes(length);

/** Tests compare digests: a difference between large buffers takes minutes to print. */
export const md5 = (bytes: Buffer): string => hash('md5', bytes);
