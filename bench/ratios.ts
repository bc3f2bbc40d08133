/** A table of figures of Pileus, each divided by a reference and compared with a limit. */
import { renderFigure, renderTable } from './table.ts';

export interface Ratio {
  readonly name: string;
  readonly value: number | undefined;
  readonly reference: number | undefined;
  readonly limit: number;
}

export interface Verdict {
  readonly text: string;
  readonly isMet: boolean;
}

export const renderCell = (value: number | undefined): string =>
  value === undefined ? '' : renderFigure(value);

/** Leaves out the ratios of which one side was not measured. */
export function judgeRatios(ratios: readonly Ratio[]): Verdict {
  const lines = ratios.flatMap(({ name, value, reference, limit }) => {
    if (value === undefined || reference === undefined) return [];
    const ratio = value / reference;
    return [[name, renderFigure(ratio), `${limit}`, ratio <= limit ? '' : 'MISSED']];
  });
  return {
    text: lines.length === 0 ? '' : renderTable(['', 'ratio', 'limit', ''], lines),
    isMet: !lines.some((line) => line.includes('MISSED')),
  };
}
