/** A bounded XML parser without DTDs or custom entities. Schemas reject unknown elements. */
import { decodeText, messageOf } from '#common';
import { scanXml } from './scan.ts';
import { checkSchema, malformedXml, type XmlElement, type XmlSchema } from './schema.ts';

/** An element: its text and its children by name, in order. */
export interface XmlNode {
  readonly text: string;
  readonly elements: readonly XmlElement[];
  children(name: string): readonly XmlNode[];
  child(name: string): XmlNode | undefined;
  childText(name: string): string | undefined;
}

/** Returns the root element of a request's document. */
export function parseXml(document: Buffer, schema: XmlSchema): XmlNode {
  const root = scanXml(utf8CopyOf(document), schema.tagsMax);
  checkSchema(root, schema);
  return nodeOf(root);
}

/** Parses without a schema, because an earlier release may have stored more. */
export function parseStoredXml(inner: string): XmlNode {
  return nodeOf(scanXml(Buffer.from(`<Stored>${inner}</Stored>`), Number.POSITIVE_INFINITY));
}

function utf8CopyOf(document: Buffer): Buffer {
  try {
    return Buffer.from(decodeText(document, 'the document'));
  } catch (error) {
    throw malformedXml(messageOf(error).slice(0, 200));
  }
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
