/** A minimal HTTP/1.1 response parser (RFC 9112) that reads only the status and the framing. */
import { Failure } from '#common';

const HEAD_BYTES_MAX = 64 * 1024;
const CHUNK_LINE_BYTES_MAX = 1024;

export interface BenchResponse {
  readonly status: number;
  readonly bytes: number;
  /** Present only with `collect`. */
  readonly body: Buffer | undefined;
  readonly closes: boolean;
}

type State =
  'idle' | 'head' | 'length' | 'chunk-line' | 'chunk' | 'chunk-end' | 'trailer' | 'until-close';

export class ResponseReader {
  #state: State = 'idle';
  #collect = false;
  #isHead = false;
  #status = 0;
  #lastHead = '';
  #closes = false;
  #bytes = 0;
  /** The remaining bytes of the body or chunk. */
  #left = 0;
  #parts: Buffer[] = [];
  /** An incomplete line or header block from earlier reads. */
  #carry: Buffer = Buffer.alloc(0);

  get isIdle(): boolean {
    return this.#state === 'idle';
  }

  /** A header of the latest response. */
  header(name: string): string | undefined {
    return new RegExp(`^${name}: *(.*)`, 'im').exec(this.#lastHead)?.[1];
  }

  begin(collect: boolean, isHead = false): void {
    this.#isHead = isHead;
    this.#state = 'head';
    this.#collect = collect;
    this.#bytes = 0;
    this.#parts = [];
    this.#carry = Buffer.alloc(0); // Drops the remains of an interrupted response.
  }

  /** Returns the response once it is complete. The caller may reuse `data` afterwards. */
  take(data: Buffer): BenchResponse | undefined {
    let at = 0;
    while (at < data.length) {
      if (this.#state === 'idle') throw broken('data without a request');
      at = this.#step(data, at);
      if (this.isIdle) {
        if (at < data.length) throw broken('data after the end of the response');
        return this.#answer();
      }
    }
    return undefined;
  }

  /** Returns the response if the end of the connection completes it. */
  end(): BenchResponse | undefined {
    if (this.#state !== 'until-close') return undefined;
    this.#state = 'idle';
    return this.#answer();
  }

  #answer(): BenchResponse {
    const body = this.#collect ? Buffer.concat(this.#parts) : undefined;
    this.#parts = [];
    return { status: this.#status, bytes: this.#bytes, body, closes: this.#closes };
  }

  #step(data: Buffer, at: number): number {
    switch (this.#state) {
      case 'head':
        return this.#line(data, at, { end: '\r\n\r\n', max: HEAD_BYTES_MAX }, (head) =>
          this.#head(head),
        );
      case 'chunk-line':
        return this.#line(data, at, { end: '\r\n', max: CHUNK_LINE_BYTES_MAX }, (line) =>
          this.#chunk(line),
        );
      case 'chunk-end':
        return this.#line(data, at, { end: '\r\n', max: CHUNK_LINE_BYTES_MAX }, (line) => {
          if (line !== '') throw broken('a chunk longer than its declared size');
          this.#state = 'chunk-line';
        });
      case 'trailer':
        return this.#line(data, at, { end: '\r\n', max: HEAD_BYTES_MAX }, (line) => {
          if (line === '') this.#state = 'idle';
        });
      default:
        return this.#body(data, at);
    }
  }

  /** Collects a line or header block, across reads if necessary. */
  #line(
    data: Buffer,
    at: number,
    what: { readonly end: string; readonly max: number },
    done: (text: string) => void,
  ): number {
    const before = this.#carry.length;
    const whole =
      before === 0 ? data.subarray(at) : Buffer.concat([this.#carry, data.subarray(at)]);
    const endIndex = whole.indexOf(what.end, Math.max(0, before - what.end.length), 'latin1');
    if ((endIndex === -1 ? whole.length : endIndex) > what.max)
      throw broken('an overlong header or line');
    if (endIndex === -1) {
      this.#carry = before === 0 ? Buffer.from(whole) : whole;
      return data.length;
    }
    if (before > 0) this.#carry = Buffer.alloc(0);
    done(whole.toString('latin1', 0, endIndex));
    return at + endIndex + what.end.length - before;
  }

  #head(head: string): void {
    const status = Number(head.slice(9, 12));
    if (!head.startsWith('HTTP/1.') || !(status >= 100 && status <= 599))
      throw broken('no HTTP/1 answer');
    if (status < 200) return; // A 1xx response is followed by the final one.
    const fields = `${head.toLowerCase()}\r\n`;
    this.#status = status;
    this.#lastHead = head;
    this.#closes = fields.startsWith('http/1.0') || fieldOf(fields, 'connection') === 'close';
    const length = fieldOf(fields, 'content-length');
    if (this.#isHead || status === 204 || status === 304) this.#expect(0);
    else if (fieldOf(fields, 'transfer-encoding') === 'chunked') this.#state = 'chunk-line';
    else if (length !== undefined) this.#expect(parseLength(length, 10));
    else {
      this.#state = 'until-close';
      this.#closes = true;
    }
  }

  #expect(length: number): void {
    this.#left = length;
    this.#state = length === 0 ? 'idle' : 'length';
  }

  #chunk(line: string): void {
    this.#left = parseLength((line.split(';')[0] ?? '').trim(), 16);
    this.#state = this.#left === 0 ? 'trailer' : 'chunk';
  }

  #body(data: Buffer, at: number): number {
    const open = this.#state === 'until-close';
    const end = open ? data.length : Math.min(data.length, at + this.#left);
    this.#bytes += end - at;
    if (this.#collect) this.#parts.push(Buffer.from(data.subarray(at, end)));
    if (open) return end;
    this.#left -= end - at;
    if (this.#left === 0) this.#state = this.#state === 'chunk' ? 'chunk-end' : 'idle';
    return end;
  }
}

/** `fields` are in lower case, and each ends with CRLF. */
function fieldOf(fields: string, name: string): string | undefined {
  const at = fields.indexOf(`\r\n${name}:`);
  if (at === -1) return undefined;
  const from = at + name.length + 3;
  return fields.slice(from, fields.indexOf('\r\n', from)).trim();
}

function parseLength(text: string, radix: 10 | 16): number {
  const digits = radix === 10 ? /^\d{1,15}$/ : /^[\da-f]{1,12}$/i;
  if (!digits.test(text)) throw broken('an invalid length');
  return Number.parseInt(text, radix);
}

function broken(what: string): Failure {
  return new Failure(
    'corrupt',
    'bench-http',
    `The server sent ${what}. Check that the target is an HTTP/1.1 endpoint`,
  );
}
