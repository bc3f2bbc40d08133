/**
 * Keeps the in-memory identity copy in sync with its file.
 *
 * Invariant: `current` is defined only if memory matched the file within the last `leaseMs`.
 */
import { type Clock, type Disk, type DiskFile, Failure, isFailure, type Random } from '#common';
import { AtRestCipher, readEncryptionKey } from '../at-rest-cipher.ts';
import { CopiedIdentity } from './copied-identity.ts';
import {
  type CopyHeader,
  encodeHeader,
  headerBytes,
  leaseMs,
  readEntries,
  readHeader,
  withFile,
} from './copy-file.ts';

export interface CopyReaderOptions {
  readonly disk: Disk;
  readonly path: string;
  readonly sealingKeyPath: string;
  readonly verifiedMax: number;
  readonly clock: Clock;
  readonly random: Random;
}

interface Loaded {
  readonly file: DiskFile;
  readonly inode: string | undefined;
  readonly sealingKey: Buffer;
  readonly identity: CopiedIdentity;
  header: CopyHeader;
}

export class CopyReader {
  private readonly options: CopyReaderOptions;
  private readonly applied: () => void;
  private loaded: Loaded | undefined;
  private leaseEndMs = Number.NEGATIVE_INFINITY;
  private reading: Promise<void> | undefined;
  private isClosed = false;

  /** `applied` is called whenever memory has changed. */
  constructor(options: CopyReaderOptions, applied: () => void) {
    this.options = options;
    this.applied = applied;
  }

  /** Renewing the lease blocks for one `stat` and one small read. */
  get current(): CopiedIdentity | undefined {
    const { loaded } = this;
    const nowMs = this.options.clock.monotonicMs();
    if (nowMs < this.leaseEndMs) return loaded?.identity;
    if (loaded === undefined || !this.isUnchanged(loaded)) return undefined;
    this.leaseEndMs = nowMs + leaseMs;
    return loaded.identity;
  }

  endLease(): void {
    this.leaseEndMs = Number.NEGATIVE_INFINITY;
  }

  /** Reads new records; fails if the file is missing or damaged. */
  async catchUp(): Promise<CopiedIdentity> {
    for (;;) {
      if (this.isClosed)
        throw new Failure(
          'closed',
          'identity-closed',
          'The cloud is stopping. Retry after it has restarted',
        );
      const { current } = this;
      if (current !== undefined) return current;
      this.reading ??= this.read().finally(() => {
        this.reading = undefined;
      });
      await this.reading;
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.allSettled([this.reading]);
    await this.unload();
  }

  private isUnchanged({ file, inode, header }: Loaded): boolean {
    const bytes = Buffer.alloc(headerBytes);
    try {
      if (this.options.disk.identify(this.options.path) !== inode) return false;
      file.readNow(bytes, 0);
    } catch (error) {
      // `catchUp` meets the same fault and reports it.
      if (isFailure(error)) return false;
      throw error;
    }
    return bytes.equals(encodeHeader(header));
  }

  private async read(): Promise<void> {
    const { loaded } = this;
    if (loaded !== undefined && (await this.readTail(loaded))) return;
    await this.unload();
    await this.load();
  }

  /** Returns false unless the file is the loaded file with appended records. */
  private async readTail(loaded: Loaded): Promise<boolean> {
    const { file, sealingKey, header: known } = loaded;
    try {
      if (this.options.disk.identify(this.options.path) !== loaded.inode) return false;
      const header = await readHeader(file);
      if (!header.fileId.equals(known.fileId) || header.end < known.end) return false;
      loaded.identity.apply(await readEntries(file, header, { sealingKey, from: known.end }));
      loaded.header = header;
      this.applied();
      return true;
    } catch (error) {
      // Perhaps the header was read while it was being written. If it is damage, `load` reports it.
      if (isFailure(error)) return false;
      throw error;
    }
  }

  private async load(): Promise<void> {
    const { disk, path, sealingKeyPath, random, clock, verifiedMax } = this.options;
    const file = await disk.open(path, 'read');
    try {
      const inode = disk.identify(path);
      const header = await readHeader(file);
      // If the file was replaced after opening, `inode` is wrong; `catchUp` starts over.
      if (!(await this.isAtPath(header))) return await file.close();
      const sealingKey = await readEncryptionKey(disk, sealingKeyPath);
      const sealer = new AtRestCipher(sealingKey, random);
      const identity = new CopiedIdentity({ sealer, clock, verifiedMax });
      identity.apply(await readEntries(file, header, { sealingKey, from: headerBytes }));
      this.loaded = { file, inode, header, sealingKey, identity };
      this.applied();
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  private async isAtPath({ fileId }: CopyHeader): Promise<boolean> {
    const { disk, path } = this.options;
    return (await withFile(disk.open(path, 'read'), readHeader)).fileId.equals(fileId);
  }

  private async unload(): Promise<void> {
    const { loaded } = this;
    this.loaded = undefined;
    await loaded?.file.close();
  }
}
