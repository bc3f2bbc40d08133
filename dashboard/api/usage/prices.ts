/** Types of prices and costs. */
import type { UsedKind } from './spans.ts';

/** The fields that the form shows. The form keeps all other fields unchanged. */
export interface PriceLine {
  readonly name: string;
  readonly kind: string;
  readonly unit?: string;
  readonly price: number | string;
  readonly per?: 'hour' | 'month';
  readonly [field: string]: unknown;
}

export interface BookContent {
  readonly currency: string;
  readonly valid_from: string;
  readonly tax?: number | string;
  readonly issuer?: string;
  readonly lines: readonly PriceLine[];
}

export interface PriceBook {
  readonly id: string;
  readonly currency: string;
  readonly valid_from: string;
  readonly is_invoiced: boolean;
  readonly content: BookContent;
}

export interface Cost {
  readonly kind: UsedKind;
  /** A project's, a resource's, or a label's value. */
  readonly group: string;
  readonly serverName?: string | undefined;
  readonly amount: number;
  readonly currency: string;
}

export interface MonthOfCosts {
  /** `2026-01` */
  readonly id: string;
  readonly costs: readonly Cost[];
}
