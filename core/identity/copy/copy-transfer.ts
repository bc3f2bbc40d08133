/** Transfers the encrypted identity copy between machines, incrementally where possible. */
import { dirname } from 'node:path';
import { type Disk, type DiskFile, isFailure, replaceWhole } from '#common';
import { encodeHeader, headerBytes, readExactly, readHeader, withFile } from './copy-file.ts';

/** Includes the last bytes, since two controllers may have appended different records. */
export interface CopyEnd {
  readonly end: number;
  readonly lastBytes: Buffer;
}

export interface CopyPart {
  readonly header: Buffer;
  readonly from: number;
  readonly records: Buffer;
}

const comparedBytes = 32;

export class CopyTransfer {
  private readonly disk: Disk;
  private readonly path: string;

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
  }

  /** Undefined if the file is missing or damaged. */
  async findEnd(): Promise<CopyEnd | undefined> {
    try {
      return await withFile(this.disk.open(this.path, 'read'), async (file) => {
        const { end } = await readHeader(file);
        return { end, lastBytes: await bytesBefore(file, end) };
      });
    } catch (error) {
      if (isFailure(error, 'missing') || isFailure(error, 'corrupt')) return undefined;
      throw error;
    }
  }

  read(known: CopyEnd | undefined): Promise<CopyPart> {
    return withFile(this.disk.open(this.path, 'read'), async (file) => {
      const header = await readHeader(file);
      const isPrefix =
        known !== undefined &&
        known.end <= header.end &&
        (await bytesBefore(file, known.end)).equals(known.lastBytes);
      const from = isPrefix ? known.end : headerBytes;
      const records = await readExactly(file, from, header.end - from);
      return { header: encodeHeader(header), from, records };
    });
  }

  async write({ header, from, records }: CopyPart): Promise<void> {
    if (from === headerBytes) {
      await this.disk.makeDirectory(dirname(this.path));
      await replaceWhole(this.disk, this.path, Buffer.concat([header, records]));
    } else if (records.length > 0)
      await withFile(this.disk.open(this.path, 'write'), async (file) => {
        await file.writeSynced([records], from);
        await file.writeSynced([header], 0);
      });
  }
}

const bytesBefore = (file: DiskFile, end: number) =>
  readExactly(file, end - comparedBytes, comparedBytes);
