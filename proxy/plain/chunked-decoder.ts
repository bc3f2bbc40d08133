/**
 * The chunked transfer coding (RFC 9112 §7.1), decoded without copying. It accepts no more than
 * Node's parser does: every line ends with CR LF, and there are no blanks around a size.
 */
import type { Buffer } from 'node:buffer';
import { trimBlanks } from '#common/http/header-text';
import { lowerName } from './header-names.ts';

type State = 'size' | 'data' | 'data-end' | 'trailer' | 'done' | 'malformed';

const token = "[!#$%&'*+\\-.^_`|~0-9A-Za-z]+";
const sizeLine = new RegExp(
  `^([0-9a-fA-F]{1,12})(?:;${token}(?:=(?:${token}|"[ !#-[\\]-~]*"))?)*$`,
);
const trailerLine = /^([^:]+):([\t\x20-\x7e]*)$/;
const framingNames = new Set(['content-length', 'transfer-encoding']);
/** Applies to one chunk header, and to all trailers together. */
const lineBytesMax = 4096;
const newline = 0x0a;

export class ChunkedDecoder {
  /** Name, value, name, value … */
  readonly trailers: string[] = [];
  private state: State = 'size';
  private line = '';
  private trailerBytes = 0;
  private leftBytes = 0;

  get isDone(): boolean {
    return this.state === 'done';
  }

  get isMalformed(): boolean {
    return this.state === 'malformed';
  }

  /** Returns how many bytes it used, which is all of them unless the body ends or is malformed. */
  push(input: Buffer, onData: (data: Buffer) => void): number {
    let at = 0;
    while (at < input.length && !this.isDone && !this.isMalformed) {
      if (this.state !== 'data') {
        at = this.readLine(input, at);
        continue;
      }
      const data = input.subarray(at, at + this.leftBytes);
      at += data.length;
      this.leftBytes -= data.length;
      if (this.leftBytes === 0) this.state = 'data-end';
      onData(data);
    }
    return at;
  }

  private readLine(input: Buffer, at: number): number {
    const lineEnd = input.indexOf(newline, at);
    const end = lineEnd < 0 ? input.length : lineEnd + 1;
    if (this.trailerBytes + this.line.length + end - at > lineBytesMax) {
      this.state = 'malformed';
      return end;
    }
    const line = this.line + input.toString('latin1', at, end);
    this.line = lineEnd < 0 ? line : '';
    if (lineEnd >= 0)
      this.state = line.endsWith('\r\n') ? this.after(line.slice(0, -2)) : 'malformed';
    return end;
  }

  private after(line: string): State {
    if (this.state === 'data-end') return line === '' ? 'size' : 'malformed';
    if (this.state === 'trailer') return line === '' ? 'done' : this.afterTrailer(line);
    const digits = sizeLine.exec(line)?.[1];
    if (digits === undefined) return 'malformed';
    this.leftBytes = Number.parseInt(digits, 16);
    return this.leftBytes === 0 ? 'trailer' : 'data';
  }

  private afterTrailer(line: string): State {
    const [, name = '', value = ''] = trailerLine.exec(line) ?? [];
    const lower = lowerName(name);
    if (lower === undefined || framingNames.has(lower)) return 'malformed';
    this.trailers.push(name, trimBlanks(value));
    this.trailerBytes += line.length;
    return 'trailer';
  }
}
