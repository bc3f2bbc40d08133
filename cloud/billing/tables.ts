/** The billing service's tables. Times are microseconds since 1970, amounts decimal text. */

export type PriceBookRow = {
  readonly version: number;
  readonly valid_from_us: number;
  readonly text: string;
  readonly created_at_us: number;
};

export type InvoiceRow = {
  /** Counts from 1, without gaps. */
  readonly number: number;
  readonly project_id: string;
  /** `2026-12` */
  readonly month: string;
  /** For a credit note, the number of the invoice that it reverses. */
  readonly corrects: number | null;
  readonly corrected_by: number | null;
  readonly currency: string;
  readonly total: string;
  /** SHA-256 of the CSV, and of the usage that it was computed from. */
  readonly content_digest: string;
  readonly usage_digest: string;
  /** The newest price book version that the invoice uses. */
  readonly price_book: number;
  readonly issued_at_us: number;
  /** `Terms` as JSON; null for invoices of early releases. */
  readonly terms: string | null;
};

export type CustomerRow = {
  readonly project_id: string;
  readonly name: string;
  readonly address: string;
  readonly tax_id: string;
  readonly tax_free: number;
  readonly note: string;
};

/** A prepaid balance that invoices draw on until it is used up. */
export type CreditRow = {
  readonly id: string;
  readonly project_id: string;
  readonly name: string;
  readonly currency: string;
  readonly amount: string;
  readonly remaining: string;
  readonly valid_until_us: number | null;
  readonly created_at_us: number;
};

export type BudgetRow = {
  readonly id: string;
  readonly project_id: string;
  readonly name: string;
  readonly amount: string;
  /** 1 if it counts the costs of all projects. Its warnings still go to its own. */
  readonly all_projects: number | null;
  /** Thresholds in percent, ascending. */
  readonly warn_at: string;
  /** `SentWarnings` as JSON. */
  readonly told: string;
  readonly created_at_us: number;
};

export type BillingTables = {
  readonly billing_price_book: PriceBookRow;
  readonly billing_invoice: InvoiceRow;
  readonly billing_customer: CustomerRow;
  readonly billing_credit: CreditRow;
  readonly billing_budget: BudgetRow;
};
