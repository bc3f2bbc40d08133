/**
 * A handler sees only the headers, parameters and form fields that its route declares. Reading any
 * other input is a bug, whether or not the request has that input, so any test of the handler finds
 * the bug.
 */
import { assert } from '#common';

/** Whole names, and prefixes that end with `*`. */
export class DeclaredNames {
  private readonly route: string;
  private readonly whole: ReadonlySet<string>;
  private readonly prefixes: readonly string[];

  constructor(route: string, names: readonly string[]) {
    this.route = route;
    this.whole = new Set(names.filter((name) => !name.endsWith('*')));
    this.prefixes = names.filter((name) => name.endsWith('*')).map((name) => name.slice(0, -1));
  }

  has(name: string): boolean {
    return this.whole.has(name) || this.prefixes.some((prefix) => name.startsWith(prefix));
  }

  check(name: string): void {
    if (!this.has(name)) assert(false, `${this.route} declares ${name}, which its handler reads`);
  }
}

/** A view, so that a request pays for no copy unless its handler iterates. */
export class DeclaredInputs implements ReadonlyMap<string, string> {
  private readonly sent: ReadonlyMap<string, string>;
  private readonly declared: DeclaredNames;
  private readonly withheld: readonly string[];
  private copy: Map<string, string> | undefined;

  /** `withheld` are declared, but not authorized. They appear to be absent. */
  constructor(
    sent: ReadonlyMap<string, string>,
    declared: DeclaredNames,
    withheld: readonly string[] = [],
  ) {
    this.sent = sent;
    this.declared = declared;
    this.withheld = withheld;
  }

  get(name: string): string | undefined {
    this.declared.check(name);
    const value = this.sent.get(name);
    return value === undefined || this.withheld.includes(name) ? undefined : value;
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  get size(): number {
    return this.sent.size === 0 ? 0 : this.visible().size;
  }

  entries(): MapIterator<[string, string]> {
    return this.visible().entries();
  }

  keys(): MapIterator<string> {
    return this.visible().keys();
  }

  values(): MapIterator<string> {
    return this.visible().values();
  }

  forEach(visit: (value: string, name: string, all: ReadonlyMap<string, string>) => void): void {
    for (const [name, value] of this.visible()) visit(value, name, this);
  }

  [Symbol.iterator](): MapIterator<[string, string]> {
    return this.entries();
  }

  private visible(): Map<string, string> {
    if (this.copy !== undefined) return this.copy;
    this.copy = new Map();
    for (const [name, value] of this.sent)
      if (this.declared.has(name) && !this.withheld.includes(name)) this.copy.set(name, value);
    return this.copy;
  }
}
