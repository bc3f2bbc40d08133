/** PromQL's data types: labels, series and samples. */

export type Labels = Readonly<Record<string, string>>;

/** Times are milliseconds since 1970, in order. */
export interface Series {
  readonly labels: Labels;
  readonly times: readonly number[];
  readonly values: readonly number[];
  /** The times of stale markers, each of which invalidates the preceding value. */
  readonly staleTimes?: readonly number[];
}

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
  /** The sample's own timestamp, if it was read from storage. */
  readonly timeMs?: number;
}

export const nameLabel = '__name__';

export const labelOf = (labels: Labels, name: string): string =>
  (Object.hasOwn(labels, name) ? labels[name] : undefined) ?? '';

export function keyOf(labels: Labels): string {
  return JSON.stringify(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function without(labels: Labels, names: readonly string[]): Labels {
  const dropped = new Set(names);
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !dropped.has(name)));
}

export const only = (labels: Labels, names: readonly string[]): Labels =>
  Object.fromEntries(
    names.flatMap((name) => {
      const value = labelOf(labels, name);
      return value === '' ? [] : [[name, value]];
    }),
  );

export const withoutMetricName = (labels: Labels): Labels => without(labels, [nameLabel]);
