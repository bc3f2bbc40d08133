/** What one check of `pileus doctor` reports. */

export interface Finding {
  readonly what: string;
  /** The remedy: a command or an instruction. */
  readonly do: string;
  /** Set when the finding is about a stored document, which it may quote. */
  readonly resource?: string;
}
