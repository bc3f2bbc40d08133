/**
 * Reads XML without DTDs into elements, in one pass over its bytes. Everything that costs more than
 * a byte's comparison is counted, and the pass ends at the first limit or fault (DESIGN.md).
 */
import { malformedXml, shortened, type XmlElement } from './schema.ts';

const depthMax = 12;
const nameBytesMax = 256;
const attributesMax = 16;
/** As in `#x10ffff`, with room for leading zeros. */
const referenceBytesMax = 12;

interface OpenElement extends XmlElement {
  text: string;
  elements: XmlElement[];
}

/** `bytes` are valid UTF-8, and are overwritten. Tags and attributes each have `tagsMax`. */
export function scanXml(bytes: Buffer, tagsMax: number): XmlElement {
  return new Scanner(bytes, tagsMax).root();
}

const byteOf = (character: string) => character.charCodeAt(0);
const [lessThan, greaterThan, slash] = [byteOf('<'), byteOf('>'), byteOf('/')];
const [ampersand, semicolon, numberSign] = [byteOf('&'), byteOf(';'), byteOf('#')];
const [lineFeed, carriageReturn] = [byteOf('\n'), byteOf('\r')];

const tableOf = (pattern: RegExp) =>
  Uint8Array.from({ length: 256 }, (_, byte) => Number(pattern.test(String.fromCharCode(byte))));
const spaces = tableOf(/[ \t\r\n]/);
const nameBytes = tableOf(/[\w:.\x80-\xff-]/);
const digits = Array.from({ length: 256 }, (_, byte) =>
  Number.parseInt(String.fromCharCode(byte), 16),
);

/** A name's bytes as one number, so that a million references allocate nothing. */
const packed = (name: string) => [...name].reduce((sum, each) => sum * 256 + byteOf(each), 0);
const predefined = new Map(
  Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }).map(([name, character]) => [
    packed(name),
    byteOf(character),
  ]),
);

const none: readonly string[] = [];

class Scanner {
  private readonly bytes: Buffer;
  private readonly tagsMax: number;
  private readonly outside: OpenElement = { name: '', attributes: none, text: '', elements: [] };
  private readonly open: { readonly tag: string; readonly element: OpenElement }[] = [];
  private at = 0;
  private tags = 0;
  private attributes = 0;

  constructor(bytes: Buffer, tagsMax: number) {
    this.bytes = bytes;
    this.tagsMax = tagsMax;
  }

  root(): XmlElement {
    const { bytes, outside, open } = this;
    while (this.at < bytes.length) {
      const parent = open.at(-1)?.element ?? outside;
      if (bytes[this.at] === lessThan) this.markup(parent);
      else {
        const next = bytes.indexOf(lessThan, this.at);
        parent.text += this.textUntil(next < 0 ? bytes.length : next, true);
      }
    }
    const unclosed = open.at(-1)?.tag;
    if (unclosed !== undefined) throw malformedXml(`<${shortened(unclosed)}> is not closed`);
    const [root, second] = outside.elements;
    if (root === undefined || second !== undefined || outside.text.trim() !== '')
      throw malformedXml('the document must have exactly one root element and no text outside it');
    return root;
  }

  private markup(parent: OpenElement): void {
    if (++this.tags > this.tagsMax)
      throw malformedXml(`the document has more than ${this.tagsMax} tags`);
    if (this.skip('</')) this.endTag();
    else if (this.skip('<?')) this.at = this.find('?>') + 2;
    else if (this.skip('<!--')) this.at = this.find('-->') + 3;
    else if (this.skip('<![CDATA[')) {
      parent.text += this.textUntil(this.find(']]>'), false);
      this.at += 3;
    } else if (this.skip('<!')) throw malformedXml(`<!${shortened(this.name())} is not allowed`);
    else this.startTag(parent);
  }

  private startTag(parent: OpenElement): void {
    this.at += 1;
    const tag = this.name();
    const name = tag.slice(tag.indexOf(':') + 1);
    const element = { name, attributes: this.attributesOf(tag), text: '', elements: [] };
    parent.elements.push(element);
    if (this.skip('/>')) return;
    this.expect('>', tag);
    if (this.open.push({ tag, element }) > depthMax)
      throw malformedXml(`the document has more than ${depthMax} levels of elements`);
  }

  private endTag(): void {
    const tag = this.name();
    const expected = this.open.pop()?.tag;
    if (tag !== expected) {
      const instead = expected === undefined ? 'no element' : `<${shortened(expected)}>`;
      throw malformedXml(`</${shortened(tag)}> closes ${instead}`);
    }
    this.skipSpaces();
    this.expect('>', tag);
  }

  /** No schema reads a value, so only the names are kept. */
  private attributesOf(tag: string): readonly string[] {
    let names = none;
    while (this.skipSpaces()) {
      const next = this.bytes[this.at];
      if (next === greaterThan || next === slash) break;
      if (names.length === attributesMax)
        throw malformedXml(`<${shortened(tag)}> has more than ${attributesMax} attributes`);
      if (++this.attributes > this.tagsMax)
        throw malformedXml(`the document has more than ${this.tagsMax} attributes`);
      const name = this.name();
      if (names.includes(name))
        throw malformedXml(`<${shortened(tag)}> has more than one attribute ${shortened(name)}`);
      names = [...names, name];
      this.skipSpaces();
      this.expect('=', tag);
      this.skipSpaces();
      const quote = this.bytes[this.at] === byteOf("'") ? "'" : '"';
      this.expect(quote, tag);
      this.at = this.find(quote) + 1;
    }
    return names === none ? none : names.filter((name) => !/^xmlns$|:/.test(name));
  }

  private name(): string {
    const { bytes, at: start } = this;
    while (nameBytes[bytes[this.at] ?? 0] === 1)
      if (++this.at - start > nameBytesMax)
        throw malformedXml(`a name has more than ${nameBytesMax} bytes`);
    const name = bytes.toString('utf8', start, this.at);
    if (!/^[^\d.-]/.test(name))
      throw malformedXml('a name is missing or invalid; a literal < must be written as &lt;');
    return name;
  }

  /** Normalizes line ends and expands references in place, since neither makes a text longer. */
  private textUntil(end: number, hasReferences: boolean): string {
    const { bytes, at: start } = this;
    let to = start;
    for (let from = start; from < end; from++) {
      const byte = bytes[from] ?? 0;
      if (byte === ampersand && hasReferences) {
        const last = referenceEnd(bytes, from, end);
        to = writeUtf8(bytes, to, codePointOf(bytes, from + 1, last));
        from = last;
      } else if (byte !== carriageReturn) bytes[to++] = byte;
      else if (bytes[from + 1] !== lineFeed) bytes[to++] = lineFeed;
    }
    this.at = end;
    return bytes.toString('utf8', start, to);
  }

  private skip(word: string): boolean {
    for (let index = 0; index < word.length; index++)
      if (this.bytes[this.at + index] !== word.charCodeAt(index)) return false;
    this.at += word.length;
    return true;
  }

  private skipSpaces(): boolean {
    const start = this.at;
    while (spaces[this.bytes[this.at] ?? 0] === 1) this.at += 1;
    return this.at > start;
  }

  private expect(word: string, tag: string): void {
    if (!this.skip(word)) throw malformedXml(`expected ${word} in the tag ${shortened(tag)}`);
  }

  private find(word: string): number {
    const found = this.bytes.indexOf(word, this.at);
    if (found < 0) throw malformedXml(`the document ends where ${word} is expected`);
    return found;
  }
}

function referenceEnd(bytes: Buffer, start: number, textEnd: number): number {
  const end = Math.min(textEnd, start + referenceBytesMax + 2);
  for (let at = start + 1; at < end; at++) if (bytes[at] === semicolon) return at;
  throw malformedXml('a literal & must be written as &amp;');
}

/** The code point of the reference whose name is in this range. */
function codePointOf(bytes: Buffer, start: number, end: number): number {
  const isNumber = bytes[start] === numberSign;
  const isHex = isNumber && bytes[start + 1] === byteOf('x');
  const first = start + Number(isNumber) + Number(isHex);
  const base = isNumber ? (isHex ? 16 : 10) : 256;
  let value = first < end ? 0 : Number.NaN;
  for (let at = first; at < end; at++) {
    const digit = (isNumber ? digits[bytes[at] ?? 0] : bytes[at]) ?? Number.NaN;
    value = digit < base ? value * base + digit : Number.NaN;
  }
  const point = isNumber ? value : (predefined.get(value) ?? Number.NaN);
  if (point < 0xd800 || (point > 0xdfff && point <= 0x10ffff)) return point;
  const reference = `&${bytes.toString('utf8', start, end)};`;
  throw malformedXml(
    Number.isNaN(point) ? `unknown entity ${reference}` : `${reference} is not a character`,
  );
}

/** Returns the position after the character. */
function writeUtf8(bytes: Buffer, start: number, point: number): number {
  const more = Number(point >= 0x80) + Number(point >= 0x800) + Number(point >= 0x10000);
  bytes[start] = more === 0 ? point : (0xff80 >> more) | (point >> (6 * more));
  for (let index = 1; index <= more; index++)
    bytes[start + index] = 0x80 | ((point >> (6 * (more - index))) & 0x3f);
  return start + more + 1;
}
