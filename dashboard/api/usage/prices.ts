/** Types of prices and costs. */
import type { UsedKind } from './spans.ts';

export interface PriceBook {
  readonly id: string;
  readonly currency: string;
  readonly valid_from: string;
  readonly text: string;
}

export interface Cost {
  readonly kind: UsedKind;
  /** A project's, or a label's value. */
  readonly group: string;
  readonly amount: number;
}

export interface MonthOfCosts {
  /** `2026-01` */
  readonly id: string;
  readonly costs: readonly Cost[];
}
