/** A volume, and a record of every write to it that was flushed. */
import { withNbd } from '../../../bench/nbd-client.ts';
import type { ReleasedMember } from './released-member.ts';

const writeBytes = 512 * 1024;

export class RecordedVolume {
  private readonly id: string;
  private readonly content = Buffer.alloc(4 * 1024 * 1024);
  private writes = 0;

  constructor(id: string) {
    this.id = id;
  }

  /** Each write overlaps half of the previous one. */
  async write(at: ReleasedMember): Promise<void> {
    const offset = (this.writes++ * writeBytes) / 2;
    const data = Buffer.alloc(writeBytes, `write ${this.writes} `);
    await withNbd(at.nbdUri(this.id), async (disk) => {
      await disk.write(offset, data);
      await disk.flush();
    });
    data.copy(this.content, offset);
  }

  async isIntact(at: ReleasedMember): Promise<boolean> {
    const read = await withNbd(at.nbdUri(this.id), (disk) => disk.read(0, this.content.length));
    return read.equals(this.content);
  }
}
