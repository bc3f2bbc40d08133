/** A bounded XML parser without DTDs or custom entities. Schemas reject unknown elements. */
import { XMLParser, XMLValidator } from 'fast-xml-parser';
import { decodeText, messageOf } from '#common';
import { checkSchema, malformedXml, type XmlElement, type XmlSchema } from './schema.ts';

/** An element: its text and its children by name, in order. */
export interface XmlNode {
  readonly text: string;
  readonly elements: readonly XmlElement[];
  children(name: string): readonly XmlNode[];
  child(name: string): XmlNode | undefined;
  childText(name: string): string | undefined;
}

const depthMax = 12;

const parser = new XMLParser({
  preserveOrder: true,
  ignoreAttributes: false,
  attributeNamePrefix: '',
  parseTagValue: false,
  // Keys may begin and end with spaces.
  trimValues: false,
  // Only the predefined entities are expanded, below.
  processEntities: false,
  cdataPropName: '#cdata',
  ignoreDeclaration: true,
  ignorePiTags: true,
  maxNestedTags: depthMax,
});

/** Returns the root element of a request's document. */
export function parseXml(document: Buffer, schema: XmlSchema): XmlNode {
  const { tagsMax } = schema;
  if (!hasAtMost(document, lessThan, tagsMax))
    throw malformedXml(`the document has more than ${tagsMax} tags`);
  const root = parseRoot(orMalformed(() => decodeText(document, 'the document')));
  checkSchema(root, schema);
  return nodeOf(root);
}

/** Parses without a schema, because an earlier release may have stored more. */
export function parseStoredXml(inner: string): XmlNode {
  return nodeOf(parseRoot(`<Stored>${inner}</Stored>`));
}

const lessThan = 0x3c;

function hasAtMost(document: Buffer, byte: number, max: number): boolean {
  let count = 0;
  for (let at = document.indexOf(byte); at >= 0; at = document.indexOf(byte, at + 1))
    if (++count > max) return false;
  return true;
}

function orMalformed<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw malformedXml(messageOf(error).slice(0, 200));
  }
}

function parseRoot(text: string): XmlElement {
  const forbidden = /<!(DOCTYPE|ENTITY)/i.exec(text);
  if (forbidden !== null) throw malformedXml(`${forbidden[0]} is not allowed`);
  const valid = XMLValidator.validate(text);
  if (valid !== true) throw malformedXml(`line ${valid.err.line}: ${valid.err.msg.slice(0, 200)}`);
  const outside = contentOf(orMalformed(() => parser.parse(text)));
  const [root, second] = outside.elements;
  // The parser drops text at the very end.
  const hasText = outside.text.trim() !== '' || !text.trimEnd().endsWith('>');
  if (root === undefined || second !== undefined || hasText)
    throw malformedXml('the document must have exactly one root element and no text outside it');
  return root;
}

/** The parser gives a list of `{'#text': TEXT}` and `{NAME: LIST, ':@': ATTRIBUTES}`. */
function contentOf(list: unknown): Pick<XmlElement, 'text' | 'elements'> {
  let text = '';
  const elements: XmlElement[] = [];
  for (const entry of Array.isArray(list) ? list : [])
    for (const key of Object.keys(entry)) {
      if (key === '#text') text += decodeEntities(String(entry[key]));
      else if (key === '#cdata') text += String(entry[key][0]?.['#text'] ?? '');
      else if (key !== ':@')
        elements.push({
          name: key.slice(key.indexOf(':') + 1),
          attributes: Object.keys(entry[':@'] ?? {}).filter((name) => !/^xmlns$|:/.test(name)),
          ...contentOf(entry[key]),
        });
    }
  return { text, elements };
}

function nodeOf({ text, elements }: XmlElement): XmlNode {
  const first = (name: string) => elements.find((each) => each.name === name);
  return {
    text,
    elements,
    children: (name) => elements.filter((each) => each.name === name).map(nodeOf),
    child: (name) => {
      const found = first(name);
      return found && nodeOf(found);
    },
    childText: (name) => first(name)?.text,
  };
}

const predefined: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

function decodeEntities(text: string): string {
  if (!text.includes('&')) return text;
  return text.replace(/&([^&;\s]{0,12});?/g, (whole, name: string) => {
    if (!whole.endsWith(';')) throw malformedXml('a literal & must be written as &amp;');
    const known = Object.hasOwn(predefined, name) ? predefined[name] : undefined;
    return known ?? numericReference(name);
  });
}

function numericReference(name: string): string {
  const match = /^#(?:x([0-9a-fA-F]{1,6})|([0-9]{1,7}))$/.exec(name);
  if (match === null) throw malformedXml(`unknown entity &${name};`);
  const point =
    match[1] === undefined ? Number.parseInt(match[2] ?? '', 10) : Number.parseInt(match[1], 16);
  const surrogate = point >= 0xd800 && point <= 0xdfff;
  if (point > 0x10ffff || surrogate) throw malformedXml(`&${name}; is not a character`);
  return String.fromCodePoint(point);
}
