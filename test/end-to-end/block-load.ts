/** NBD writes with a model of each block's valid contents after a crash. */
import { type Random, seededRandom } from '#common';
import { withNbd } from '../../bench/nbd-client.ts';

const blockBytes = 4096;
const blockCount = 512;
const writesPerFlush = 8;

const contentOf = (version: number): Buffer =>
  version === 0 ? Buffer.alloc(blockBytes) : Buffer.alloc(blockBytes, `${version}`.padEnd(16));

export class BlockLoad {
  static readonly sizeBytes = blockCount * blockBytes;
  flushed = 0;
  private version = 0;
  private readonly random: Random;
  /** For each block, its last flushed version and those sent since. */
  private readonly versions = Array.from({ length: blockCount }, () => [0]);

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  /** Runs until `signal` aborts. Only then may the connection fail. */
  async run(uri: string, signal: AbortSignal): Promise<void> {
    try {
      await withNbd(uri, async (disk) => {
        while (!signal.aborted) {
          const written = Array.from({ length: writesPerFlush }, () =>
            this.random.below(blockCount),
          );
          for (const block of written) {
            this.versions[block]?.push(++this.version);
            await disk.write(block * blockBytes, contentOf(this.version));
          }
          await disk.flush();
          for (const block of written) this.versions[block] = this.versions[block]?.slice(-1) ?? [];
          this.flushed += written.length;
        }
      });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Describes each block that holds none of its possible versions. */
  async check(uri: string): Promise<string[]> {
    const content = await withNbd(uri, (disk) => disk.read(0, BlockLoad.sizeBytes));
    return this.versions.flatMap((possible, block) => {
      const bytes = content.subarray(block * blockBytes, (block + 1) * blockBytes);
      if (possible.some((version) => bytes.equals(contentOf(version)))) return [];
      return `block ${block} begins with ${JSON.stringify(bytes.toString('latin1', 0, 16))}, expected one of ${possible}`;
    });
  }
}
