/** Small types that are used throughout the object service. */

/** Field names are lower-case. */
export type Fields = Readonly<Record<string, string>>;

export const noFields: Fields = Object.freeze({});

export interface Page<T> {
  readonly entries: readonly T[];
  /** True when at least one more entry follows. */
  readonly more: boolean;
}
