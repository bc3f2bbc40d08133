/** Renders an invoice as PDF. Import it lazily: its dependencies are large. */
import PdfDocument from 'pdfkit';
import { boldFont, type FontFace, fallbackFontsFor, regularFont } from './fonts.ts';
import { columns, type InvoiceSheet, serverColumns } from './sheet.ts';
import { textRunsOf } from './text-runs.ts';

type Document = InstanceType<typeof PdfDocument>;

const margin = 56;
const breadth = 483;
const bottom = 770;
const lineHeight = 1.45;
const columnBounds = [
  [0, 190],
  [195, 130],
  [330, 65],
  [400, 83],
] as const;

export async function pdfOf(sheet: InvoiceSheet): Promise<Uint8Array> {
  const document = new PdfDocument({
    size: 'A4',
    margins: { top: margin, left: margin, right: margin, bottom: 0 },
    lang: 'en',
    displayTitle: true,
    info: { Title: sheet.title, CreationDate: new Date(sheet.issuedAtMs ?? 0) },
  });
  const chunks: Uint8Array[] = [];
  const ended = new Promise<void>((done, fail) => {
    document.on('data', (chunk: Uint8Array) => chunks.push(chunk));
    document.on('end', done);
    document.on('error', fail);
  });
  const others = await fallbackFontsFor(JSON.stringify(sheet));
  for (const { name, file, within } of [regularFont(), boldFont(), ...others])
    document.registerFont(name, file, within);
  draw(new Pen(document, others), sheet);
  document.end();
  await ended;
  return Buffer.concat(chunks);
}

function draw(pen: Pen, sheet: InvoiceSheet): void {
  const { title, issuer, customer, facts, rows, sums, servers, note } = sheet;
  const top = pen.y;
  pen.paragraph(issuer, { x: 260, width: breadth - 260, size: 9 });
  const below = pen.y;
  pen.y = top;
  pen.paragraph(customer, { x: 0, width: 240, size: 9 });
  pen.y = Math.max(pen.y, below) + 30;
  pen.paragraph(title, { x: 0, width: breadth, size: 16, isBold: true });
  pen.paragraph(facts.join('\n'), { x: 0, width: breadth, size: 9 });
  drawTable(pen, columns, rows);
  for (const [name, amount] of sums) {
    if (pen.isFull()) pen.newPage();
    pen.row([name, '', '', amount], name === 'Total' || name === 'To pay');
  }
  if (servers !== undefined) {
    if (pen.isFull()) pen.newPage();
    drawTable(pen, serverColumns, servers);
  }
  pen.y += 16;
  pen.paragraph(note, { x: 0, width: breadth, size: 9 });
}

function drawTable(pen: Pen, header: readonly string[], rows: InvoiceSheet['rows']): void {
  pen.y += 16;
  pen.row(header, true);
  pen.rule();
  for (const row of rows) {
    if (pen.isFull()) {
      pen.newPage();
      pen.row(header, true);
      pen.rule();
    }
    pen.row(row, false);
  }
  pen.rule();
}

interface Block {
  readonly x: number;
  readonly width: number;
  readonly size: number;
  readonly isBold?: boolean;
  readonly atEnd?: boolean;
}

/** Without features each word is shaped separately, which reverses the order of Arabic words. */
const features = ['kern', 'liga'] as never;

class Pen {
  y = margin;
  private readonly document: Document;
  private readonly others: readonly FontFace[];

  constructor(document: Document, others: readonly FontFace[]) {
    this.document = document;
    this.others = others;
  }

  isFull(): boolean {
    return this.y > bottom - 30;
  }

  newPage(): void {
    this.document.addPage();
    this.y = margin;
  }

  rule(): void {
    this.document
      .moveTo(margin, this.y)
      .lineTo(margin + breadth, this.y)
      .lineWidth(0.5)
      .stroke('#999999');
    this.y += 5;
  }

  row(cells: readonly string[], isBold: boolean): void {
    const top = this.y;
    let end = top;
    for (const [at, text] of cells.entries()) {
      const [x = 0, width = 0] = columnBounds[at] ?? [];
      this.y = top;
      this.paragraph(text, { x, width, size: 8.5, isBold, atEnd: at > 0 });
      end = Math.max(end, this.y);
    }
    this.y = end + 3;
  }

  paragraph(text: string, block: Block): void {
    for (const line of text.split('\n').flatMap((one) => this.lines(one, block))) {
      if (this.y > bottom) this.newPage();
      const width = this.widthOf(line, block);
      let x = margin + block.x + (block.atEnd === true ? block.width - width : 0);
      for (const piece of this.pieces(line, block)) {
        this.document.font(piece.face.name).fontSize(block.size).fillColor('#111111');
        this.document.text(piece.text, x, this.y, { lineBreak: false, features });
        x += this.document.widthOfString(piece.text, { features });
      }
      this.y += block.size * lineHeight;
    }
  }

  /** Wraps between words, and inside words that are longer than a line. */
  private lines(text: string, block: Block): readonly string[] {
    const lines: string[] = [];
    let line = '';
    for (const word of text.split(/(?<=\s)/)) {
      if (this.widthOf(line + word.trimEnd(), block) <= block.width) {
        line += word;
        continue;
      }
      if (line !== '') lines.push(line);
      line = '';
      for (const sign of word) {
        if (this.widthOf(line + sign, block) > block.width && line !== '') {
          lines.push(line);
          line = '';
        }
        line += sign;
      }
    }
    return text === '' ? [] : [...lines, line].map((one) => one.trimEnd());
  }

  private widthOf(text: string, block: Block): number {
    return this.pieces(text, block)
      .map(({ text: part, face }) =>
        this.document.font(face.name).fontSize(block.size).widthOfString(part, { features }),
      )
      .reduce((sum, width) => sum + width, 0);
  }

  private pieces(text: string, { isBold }: Block) {
    return textRunsOf(text, [
      ...(isBold === true ? [boldFont()] : []),
      regularFont(),
      ...this.others,
    ]);
  }
}
