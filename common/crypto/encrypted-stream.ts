/**
 * Passphrase encryption of a byte stream (docs/formats/control-backup.md). Each chunk is
 * authenticated with its index and a last-chunk flag, so truncation, splicing and changes are
 * detected. The caller must discard all output after such a failure.
 */
import { scrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { Failure } from '../failure.ts';
import type { Random } from '../random.ts';
import { decryptGcm, encryptGcm, gcmNonceBytes, gcmTagBytes } from './aes-gcm.ts';

const magic = Buffer.from('PILEUSCB');
const version = 1;
const saltBytes = 16;
const headBytes = magic.length + 2 + saltBytes;
const pieceBytes = 1024 * 1024;
/** 32 MiB and a tenth of a second for each guess of a passphrase. */
const costLog2 = 15;
/** A higher cost in a header would need gigabytes of memory. */
const costLog2Max = 20;

type Bytes = AsyncIterable<Buffer>;

export async function* encrypt(
  plain: Bytes,
  { passphrase, random }: { readonly passphrase: string; readonly random: Random },
): AsyncGenerator<Buffer, void, undefined> {
  const salt = Buffer.from(random.bytes(saltBytes));
  const head = Buffer.concat([magic, Buffer.from([version, costLog2]), salt]);
  const key = await keyOf(passphrase, salt, costLog2);
  yield head;
  let index = 0;
  const piece = (bytes: Buffer, isLast: boolean): Buffer => {
    const message = encryptGcm(key, bytes, { nonce: nonceOf(index++, isLast), aad: head }).subarray(
      gcmNonceBytes,
    );
    // This format stores no nonce, and has the tag last.
    const ciphertext = Buffer.concat([
      message.subarray(gcmTagBytes),
      message.subarray(0, gcmTagBytes),
    ]);
    const length = Buffer.alloc(5);
    length.writeUInt32BE(ciphertext.length);
    length[4] = isLast ? 1 : 0;
    return Buffer.concat([length, ciphertext]);
  };
  let waiting: Buffer = Buffer.alloc(0);
  for await (const chunk of plain) {
    waiting = Buffer.concat([waiting, chunk]);
    while (waiting.length > pieceBytes) {
      yield piece(waiting.subarray(0, pieceBytes), false);
      waiting = waiting.subarray(pieceBytes);
    }
  }
  yield piece(waiting, true);
}

/** Any one of the passphrases may be right. */
export async function* decrypt(
  ciphertext: Bytes,
  ...passphrases: readonly string[]
): AsyncGenerator<Buffer, void, undefined> {
  const input = new Reader(ciphertext);
  const head = await input.take(headBytes);
  if (head === undefined || !head.subarray(0, magic.length).equals(magic))
    throw new Failure(
      'invalid',
      'no-backup',
      'The file is not a control plane backup. Name a file that pileus backup create wrote',
    );
  const [headVersion = 0, cost = 0] = head.subarray(magic.length);
  if (headVersion > version)
    throw new Failure(
      'invalid',
      'newer-backup',
      'A newer version of Pileus wrote this backup. Upgrade Pileus to restore it',
    );
  if (cost > costLog2Max) throw damaged();
  const salt = head.subarray(headBytes - saltBytes);
  let key: Buffer | undefined;
  for (let index = 0; ; index++) {
    const length = await input.take(5);
    const bytes = length?.readUInt32BE() ?? 0;
    if (length === undefined || bytes < gcmTagBytes || bytes > pieceBytes + gcmTagBytes)
      throw damaged();
    const isLast = length[4] === 1;
    const piece = await input.take(bytes);
    if (piece === undefined) throw damaged();
    const parts = [
      nonceOf(index, isLast),
      piece.subarray(-gcmTagBytes),
      piece.subarray(0, -gcmTagBytes),
    ];
    const message = Buffer.concat(parts);
    let plain = key && decryptGcm(key, message, head);
    // The passphrases are tried one at a time, since each derivation takes time and memory.
    for (const passphrase of index === 0 ? passphrases : []) {
      key = await keyOf(passphrase, salt, cost);
      plain = decryptGcm(key, message, head);
      if (plain !== undefined) break;
    }
    if (plain === undefined && index > 0) throw damaged();
    if (plain === undefined)
      throw new Failure(
        'denied',
        'wrong-passphrase',
        'Wrong passphrase for this backup. Enter the passphrase that it was created with',
      );
    yield plain;
    if (isLast) break;
  }
  if ((await input.take(1)) !== undefined) throw damaged();
}

const damaged = (): Failure =>
  new Failure(
    'corrupt',
    'backup-damaged',
    'The backup is damaged or truncated. Copy it again, or restore another backup',
  );

function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(index);
  nonce[4] = isLast ? 1 : 0;
  return nonce;
}

const derive = promisify<string, Buffer, number, object, Buffer>(scrypt);

const keyOf = (passphrase: string, salt: Buffer, cost: number): Promise<Buffer> =>
  derive(passphrase.normalize('NFC'), salt, 32, {
    N: 2 ** cost,
    r: 8,
    p: 1,
    maxmem: 2 ** cost * 1024 + 2 ** 20,
  });

class Reader {
  private readonly chunks: AsyncIterator<Buffer>;
  private held: Buffer = Buffer.alloc(0);

  constructor(bytes: Bytes) {
    this.chunks = bytes[Symbol.asyncIterator]();
  }

  /** Undefined if fewer than `count` bytes remain. */
  async take(count: number): Promise<Buffer | undefined> {
    const parts = [this.held];
    for (let length = this.held.length; length < count;) {
      const next = await this.chunks.next();
      if (next.done === true) return undefined;
      parts.push(next.value);
      length += next.value.length;
    }
    const all = Buffer.concat(parts);
    this.held = all.subarray(count);
    return all.subarray(0, count);
  }
}
