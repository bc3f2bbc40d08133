/**
 * The master keys of a data folder, as any thread or process of the cloud reads them. Only the
 * data plane's main thread asks Vault. It leaves the result in `run/master-keys`, encrypted with a
 * handover key that exists only in memory and ends with the process.
 */
import { decryptGcm, encryptGcm, gcmNonceBytes } from '#common/crypto/aes-gcm';
import type { KeyChain, MasterKeys } from '#common/crypto/master-keys';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import type { Random } from '#common/random';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import {
  ancestryOf,
  idOf,
  isKeyLine,
  type KeyFile,
  type KeyLine,
  keyFilesAmong,
  listKeyFiles,
} from './key-files.ts';

interface Reading {
  /** The names of the files. A file's content never changes. */
  readonly names: string;
  /** By ID, newest first. */
  readonly lines: ReadonlyMap<string, KeyLine>;
  readonly chain: KeyChain;
  readonly locked: readonly KeyFile[];
}

export interface KeyAccess {
  readonly folder: DataFolder;
  /** The first master key. */
  readonly salt: Buffer;
  /** Without this key, keys that Vault wraps stay locked. */
  readonly handoverKey?: Buffer | undefined;
}

const cacheMs = 1_000;

export class FolderKeys implements MasterKeys {
  readonly handoverKey: Buffer | undefined;
  private readonly folder: DataFolder;
  private readonly salt: Buffer;
  private readonly keys = new Map<string, Buffer>();
  private reading: Reading | undefined;
  private untilMs = Number.NEGATIVE_INFINITY;

  constructor({ folder, salt, handoverKey }: KeyAccess) {
    this.folder = folder;
    this.salt = salt;
    this.handoverKey = handoverKey;
  }

  chain(age?: 'fresh'): KeyChain {
    const isRecent = age === undefined && this.folder.clock.monotonicMs() < this.untilMs;
    return ((isRecent && this.reading) || this.read()).chain;
  }

  /** All keys that are not locked. */
  line(): KeyLine {
    return this.read()
      .chain.map((key) => key.toString('hex'))
      .join('-');
  }

  /**
   * The key line of the present key's file. After two replacements at once, `line` has both keys.
   */
  presentLine(): KeyLine {
    const [line = this.salt.toString('hex')] = this.read().lines.values();
    return line;
  }

  /** The files that Vault has yet to unwrap. */
  locked(): readonly KeyFile[] {
    return this.read().locked;
  }

  holds(id: string): boolean {
    return this.read().lines.has(id);
  }

  /** The newest key among a record's files. Undefined until this folder has that key. */
  findKeyOfRecord(paths: readonly string[]): Buffer | undefined {
    const [newest] = keyFilesAmong(paths);
    if (newest === undefined) return this.salt;
    const key = this.read().lines.get(newest.id)?.split('-')[0];
    return key === undefined ? undefined : this.keyOf(key);
  }

  /** Takes what Vault has unwrapped. The keys count once their file exists. */
  handOver(line: KeyLine, random: Random): void {
    const { folder, handoverKey } = this;
    if (handoverKey === undefined) {
      const message = 'This process cannot use a master key that Vault wraps. Use `pileus up`';
      throw new Failure('invalid', 'vault-unsupported', message);
    }
    const lines = [...new Set([line, ...this.handedOver()])].join('\n');
    const content = encryptGcm(handoverKey, lines, { nonce: random.bytes(gcmNonceBytes) });
    folder.files.mkdirSync(folder.path('run'), { recursive: true, mode: 0o700 });
    writePrivate(folder.files, folder.path('run', 'master-keys'), content);
  }

  private handedOver(): KeyLine[] {
    const { folder, handoverKey } = this;
    const content = ifThere(() => folder.files.readFileSync(folder.path('run', 'master-keys')));
    // The file of an earlier process does not decrypt.
    const lines = handoverKey && content && decryptGcm(handoverKey, content);
    return lines?.toString().split('\n') ?? [];
  }

  /** Invariant: a process forgets no key, even if the data folder is lost beneath it. */
  private read(): Reading {
    this.untilMs = this.folder.clock.monotonicMs() + cacheMs;
    const files = listKeyFiles(this.folder);
    const names = files.map(({ path }) => path).join();
    if (this.reading?.names === names && this.reading.locked.length === 0) return this.reading;
    const found = new Map(this.reading?.lines);
    const add = (line: KeyLine) => {
      for (const one of ancestryOf(line)) found.set(idOf(one), one);
    };
    add(this.salt.toString('hex'));
    const locked = files.filter((file) => {
      const line = found.get(file.id) ?? this.open(file);
      if (line !== undefined) add(line);
      return line === undefined;
    });
    const lines = new Map(
      [...found].sort(([id, line], [otherId, other]) => {
        return other.length - line.length || (id < otherId ? -1 : 1);
      }),
    );
    const [newest = this.salt, ...former] = new Set(
      [...lines.values()].map((line) => this.keyOf(line.split('-')[0] ?? '')),
    );
    this.reading = { names, lines, chain: [newest, ...former], locked };
    return this.reading;
  }

  private open({ path, id, isWrapped }: KeyFile): KeyLine | undefined {
    if (isWrapped) return this.handedOver().find((line) => idOf(line) === id);
    const line = this.folder.files.readFileSync(this.folder.path(path), 'utf8').trim();
    if (idOf(line) === id) return line;
    const message = `${this.folder.path(path)} is damaged. Start with the exported key: pileus up --master-key FILE`;
    throw new Failure('corrupt', 'data-damaged', message);
  }

  private keyOf(hex: string): Buffer {
    return this.keys.getOrInsertComputed(hex, () => Buffer.from(hex, 'hex'));
  }
}

/** Undefined before the first start. */
export function findFolderKeys(folder: DataFolder, handoverKey?: Buffer): FolderKeys | undefined {
  const salt = ifThere(() => folder.files.readFileSync(folder.path('secrets', 'salt'), 'utf8'));
  if (salt === undefined) return undefined;
  if (!isKeyLine(salt.trim())) {
    const message = `${folder.path('secrets', 'salt')} is damaged. Run \`pileus up\`, which restores it from its copy`;
    throw new Failure('corrupt', 'data-damaged', message);
  }
  return new FolderKeys({ folder, salt: Buffer.from(salt.trim(), 'hex'), handoverKey });
}
