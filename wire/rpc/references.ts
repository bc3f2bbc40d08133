/** Replaces the parts of a value that cannot be serialized by references, and restores them. */
import { Failure } from '#common/failure';

type Path = readonly (string | number)[];

export interface Packed<Reference> {
  readonly value: unknown;
  /** Kept outside the value, so that user data can never be mistaken for a reference. */
  readonly references: readonly (readonly [Path, Reference])[];
}

/** `refer` returns undefined for a part that is copied. Maps and sets hold plain data only. */
export function pack<Reference>(
  value: unknown,
  refer: (part: object) => Reference | undefined,
): Packed<Reference> {
  const references: [Path, Reference][] = [];
  const path: (string | number)[] = [];
  const within = (key: string | number, part: unknown): unknown => {
    path.push(key);
    const packed = visit(part);
    path.pop();
    return packed;
  };
  const visit = (part: unknown): unknown => {
    if (part === null || (typeof part !== 'object' && typeof part !== 'function')) return part;
    if (isCopied(part)) return part;
    const reference = refer(part);
    if (reference !== undefined) {
      references.push([[...path], reference]);
      return null;
    }
    if (Array.isArray(part)) return part.map((item, at) => within(at, item));
    checkPlain(part, path);
    return Object.fromEntries(Object.entries(part).map(([key, item]) => [key, within(key, item)]));
  };
  return { value: visit(value), references };
}

export function unpack<Reference>(
  { value, references }: Packed<Reference>,
  resolve: (reference: Reference) => unknown,
): unknown {
  const top = { value };
  for (const [path, reference] of references) {
    let [holder, last]: [object, string | number] = [top, 'value'];
    for (const key of path) [holder, last] = [Reflect.get(holder, last), key];
    Reflect.set(holder, last, resolve(reference));
  }
  return top.value;
}

const isCopied = (part: object): boolean =>
  ArrayBuffer.isView(part) ||
  part instanceof Map ||
  part instanceof Set ||
  part instanceof Date ||
  part instanceof RegExp;

/** A copy would silently lack the methods. */
function checkPlain(part: object, path: Path): void {
  const prototype: unknown = Object.getPrototypeOf(part);
  if (prototype === Object.prototype || prototype === null) return;
  throw new Failure(
    'bug',
    'not-transferable',
    'A class instance cannot be sent to another process. Report this as a bug',
    {
      facts: { class: part.constructor?.name, at: path.join('.') },
    },
  );
}
