/** The PromQL syntax tree. Times are milliseconds since 1970. */

export type Matching = '=' | '!=' | '=~' | '!~';

export interface Matcher {
  readonly name: string;
  readonly op: Matching;
  readonly value: string;
}

/** The `offset` and `@` modifiers. */
export interface TimeModifiers {
  readonly offsetMs: number;
  readonly atMs?: number | 'start' | 'end';
}

export interface Selector extends TimeModifiers {
  readonly kind: 'selector';
  readonly matchers: readonly Matcher[];
}

export interface Subquery extends TimeModifiers {
  readonly kind: 'subquery';
  readonly of: Node;
  readonly rangeMs: number;
  /** Defaults to the query's step. */
  readonly stepMs: number | undefined;
}

export interface Window {
  readonly kind: 'window';
  readonly of: Selector;
  readonly rangeMs: number;
}

export interface Grouping {
  readonly by: boolean;
  readonly labels: readonly string[];
}

export interface VectorMatching {
  /** True for `on`, false for `ignoring`. */
  readonly on: boolean;
  readonly labels: readonly string[];
  /** `group_left` or `group_right`. */
  readonly many: 'left' | 'right' | undefined;
  /** Labels that are copied from the "one" side. */
  readonly included: readonly string[];
}

export interface Binary {
  readonly kind: 'binary';
  readonly op: string;
  readonly left: Node;
  readonly right: Node;
  readonly bool: boolean;
  readonly matching: VectorMatching;
}

export interface Call {
  readonly kind: 'call';
  readonly name: string;
  readonly of: readonly Node[];
}

export type Node =
  | { readonly kind: 'number'; readonly value: number }
  | { readonly kind: 'text'; readonly value: string }
  | Selector
  | Window
  | Subquery
  | Binary
  | { readonly kind: 'minus'; readonly of: Node }
  | Call
  | {
      readonly kind: 'aggregate';
      readonly op: string;
      readonly of: Node;
      readonly parameter: Node | undefined;
      readonly grouping: Grouping;
    };
