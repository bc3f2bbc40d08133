/** The schema language of `documents.ts`, and its validator. */
import { errorTable } from '../reply/error-table.ts';
import { S3Failure } from '../reply/s3-failure.ts';

/** A parsed element. Names have no namespace prefix. */
export interface XmlElement {
  readonly name: string;
  /** Without namespace declarations and prefixed attributes, such as `xsi:type`. */
  readonly attributes: readonly string[];
  readonly text: string;
  readonly elements: readonly XmlElement[];
}

export interface Shape {
  /** The child elements, in any order. Undefined for an element that holds text. */
  readonly children?: Readonly<Record<string, Shape>>;
  readonly attributes?: readonly string[];
  /** The allowed values of its text, ignoring case. */
  readonly words?: readonly string[];
  readonly isRepeated?: boolean;
  readonly isRequired?: boolean;
  /** Set for a feature that is not implemented: the values that disable it. */
  readonly offValues?: readonly string[];
}

export interface XmlSchema {
  /**
   * The root element's name in responses. A request may use any name, since the route selects the
   * schema.
   */
  readonly root: string;
  /** Counts opening and closing tags. A document may have as many attributes. */
  readonly tagsMax: number;
  readonly shape: Shape;
  /** `MalformedXML` unless the document has an error code of its own. */
  readonly code?: 'MalformedACLError';
}

export const text: Shape = {};
export const boolean: Shape = { words: ['true', 'false', '1', '0'] };
export const group = (children: Readonly<Record<string, Shape>>): Shape => ({ children });
export const repeated = (shape: Shape): Shape => ({ ...shape, isRepeated: true });
export const required = (shape: Shape): Shape => ({ ...shape, isRequired: true });
export const notImplemented = (...offValues: readonly string[]): Shape => ({ offValues });

/** The value of an element whose shape is `boolean`; false when it is absent. */
export function isTrue(value: string | undefined): boolean {
  return value !== undefined && /^(true|1)$/i.test(value.trim());
}

/** S3's own message, followed by the cause. */
export function malformedXml(
  cause: string,
  code: 'MalformedXML' | 'MalformedACLError' = 'MalformedXML',
): S3Failure {
  return new S3Failure(code, { message: `${errorTable[code].message}: ${cause}` });
}

/** Throws for the first element, attribute or text that the schema does not have. */
export function checkSchema(root: XmlElement, { shape, code }: XmlSchema): void {
  const problem = problemOf(root, shape, root.name);
  if (problem !== undefined) throw malformedXml(problem, code);
}

function problemOf(element: XmlElement, shape: Shape, path: string): string | undefined {
  const { children, words, offValues } = shape;
  const value = element.text.trim();
  const attribute = element.attributes.find((name) => shape.attributes?.includes(name) !== true);
  if (attribute !== undefined) return `unknown attribute ${shortened(attribute)} of ${path}`;
  if (offValues !== undefined) {
    if (element.elements.length === 0 && offValues.includes(value.toLowerCase())) return undefined;
    throw new S3Failure('NotImplemented', {
      message: `${path} is not implemented. Remove the element.`,
    });
  }
  if (children !== undefined && value !== '')
    return `${path} must contain only elements, not the text "${shortened(value)}"`;
  if (words !== undefined && !words.includes(value.toLowerCase()))
    return `${path} must be ${words[0]} or ${words[1]}, not "${shortened(value)}"`;
  if (children === undefined && element.elements.length === 0) return undefined;
  return problemOfChildren(element, children ?? {}, path);
}

function problemOfChildren(
  { elements }: XmlElement,
  children: Readonly<Record<string, Shape>>,
  path: string,
): string | undefined {
  const seen = new Set<string>();
  for (const child of elements) {
    const { name } = child;
    const shape = Object.hasOwn(children, name) ? children[name] : undefined;
    if (shape === undefined)
      return `unknown element ${shortened(name)} in ${path}; expected ${expected(children)}`;
    if (seen.has(name) && shape.isRepeated !== true) return `${path} has more than one ${name}`;
    seen.add(name);
    const problem = problemOf(child, shape, `${path}/${name}`);
    if (problem !== undefined) return problem;
  }
  for (const name in children)
    if (children[name]?.isRequired === true && !seen.has(name)) return `${path} has no ${name}`;
  return undefined;
}

function expected(children: Readonly<Record<string, Shape>>): string {
  const names = Object.keys(children).filter((name) => children[name]?.offValues === undefined);
  return names.length === 0 ? 'no element' : names.join(', ');
}

export function shortened(value: string): string {
  return value.length > 64 ? `${value.slice(0, 64)}...` : value;
}
