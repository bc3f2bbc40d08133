/** Builds and summarizes ring files without a running cloud. */
import * as fs from 'node:fs';
import {
  decodeText,
  Failure,
  messageOf,
  replaceWhole,
  systemCodeOf,
  systemDisk,
  typingHint,
} from '#common';
import { buildRing, decodeRingFile, encodeRingFile, parseRingSpec, summarizeRing } from '#ring';

const ringBytesMax = 256 * 1024 * 1024;
const specBytesMax = 64 * 1024 * 1024;

/** Builds a ring from a specification. With an old ring, it moves as few replicas as possible. */
export async function buildRingFile(specPath: string, outPath: string, oldPath?: string) {
  const spec = parseSpec(decodeText(readBounded(specPath, specBytesMax), specPath), specPath);
  const old =
    oldPath === undefined ? undefined : decodeRingFile(readBounded(oldPath, ringBytesMax));
  const built = buildRing(parseRingSpec(spec), old);
  await replaceWhole(systemDisk, outPath, encodeRingFile(built.ring));
  return summarizeRing(built.ring);
}

export const summaryOfRingFile = (path: string) =>
  summarizeRing(decodeRingFile(readBounded(path, ringBytesMax)));

function parseSpec(text: string, path: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Failure(
      'invalid',
      'bad-ring-spec',
      `${path} is not JSON: ${messageOf(error)}${typingHint(text)}`,
    );
  }
}

function readBounded(path: string, bytesMax: number): Buffer {
  try {
    const size = fs.statSync(path).size;
    if (size > bytesMax)
      throw new Failure(
        'invalid',
        'file-too-large',
        'The file is too large for a ring or a ring specification. Check the path',
        {
          facts: { path, size, bytesMax },
        },
      );
    return fs.readFileSync(path);
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw new Failure(
      'missing',
      'file-unreadable',
      'The file cannot be read. Check its path and permissions',
      {
        facts: { path, system: systemCodeOf(error) },
        cause: error,
      },
    );
  }
}
