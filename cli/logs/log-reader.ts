/** Reads a log that processes append to and rotate, in bounded memory, without the cloud. */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';

const blockBytes = 64 * 1024;
const lineFeed = 0x0a;

interface OpenLog {
  readonly descriptor: number;
  readonly inode: number;
  /** Where reading continues. */
  offset: number;
}

export class LogReader {
  private readonly path: string;
  /** Oldest first. A rotated file stays open, because writers notice the rotation a second late. */
  private files: OpenLog[];

  constructor(path: string, rotatedPath: string) {
    this.path = path;
    // In this order a rotation in between shows one file twice, and loses no file that still
    // exists.
    const [current, rotated] = [open(path), open(rotatedPath)];
    const isSame = rotated !== undefined && rotated.inode === current?.inode;
    if (isSame) fs.closeSync(rotated.descriptor);
    this.files = [isSame ? undefined : rotated, current].filter((file) => file !== undefined);
  }

  get isEmpty(): boolean {
    return this.files.length === 0;
  }

  /** Moves to the last `count` lines that match, without reading what precedes them. */
  seekLast(count: number, matches: (line: string) => boolean): void {
    let wanted = count;
    for (const file of this.files.toReversed())
      for (const { line, start } of linesBackward(file.descriptor)) {
        file.offset = start;
        if (wanted > 0 && line !== '' && matches(line)) wanted--;
        if (wanted === 0) break;
      }
  }

  /** The complete lines that were written since the last call. */
  *read(): Generator<string> {
    const inode = fs.statSync(this.path, { throwIfNoEntry: false })?.ino;
    const next = inode === this.files.at(-1)?.inode ? undefined : open(this.path);
    if (next !== undefined) this.files.push(next);
    for (const file of this.files) yield* linesForward(file);
    for (const { descriptor } of this.files.splice(0, this.files.length - 2))
      fs.closeSync(descriptor);
  }

  close(): void {
    for (const { descriptor } of this.files.splice(0)) fs.closeSync(descriptor);
  }
}

function open(path: string): OpenLog | undefined {
  const descriptor = ifThere(() => fs.openSync(path, 'r'));
  if (descriptor === undefined) return undefined;
  return { descriptor, inode: fs.fstatSync(descriptor).ino, offset: 0 };
}

function readAt(descriptor: number, offset: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, fs.readSync(descriptor, bytes, 0, length, offset));
}

function* linesForward(file: OpenLog): Generator<string> {
  // The file was truncated, as an operator may do to free space.
  if (fs.fstatSync(file.descriptor).size < file.offset) file.offset = 0;
  for (let length = blockBytes; ;) {
    const bytes = readAt(file.descriptor, file.offset, length);
    const end = bytes.lastIndexOf(lineFeed);
    if (end < 0 && bytes.length < length) return;
    length = end < 0 ? length * 2 : blockBytes;
    file.offset += end + 1;
    if (end > 0) yield* bytes.toString('utf8', 0, end).split('\n').filter(Boolean);
  }
}

/** Begins with an empty line at the end of the last complete line. */
function* linesBackward(descriptor: number): Generator<{ line: string; start: number }> {
  let offset = fs.fstatSync(descriptor).size;
  let rest: Buffer = Buffer.alloc(0);
  let isLast = true;
  for (;;) {
    const at = rest.lastIndexOf(lineFeed);
    if (at < 0 && offset > 0) {
      const length = Math.min(offset, Math.max(blockBytes, rest.length));
      offset -= length;
      rest = Buffer.concat([readAt(descriptor, offset, length), rest]);
      continue;
    }
    yield { line: isLast ? '' : rest.toString('utf8', at + 1), start: offset + at + 1 };
    if (at < 0) return;
    [rest, isLast] = [rest.subarray(0, at), false];
  }
}
