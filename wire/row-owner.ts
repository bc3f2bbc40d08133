/** The call by which a writer hands one attempt to the row's owner (quorum/owners/DESIGN.md). */
import type { Row, RowWrite } from './device-data.ts';
import type { Version } from './versions.ts';

/** An attempt's `version` is chosen by the writer, and is the attempt's ID. */
export interface RowAttempt extends RowWrite {
  /** The writer has lost against another writer before, and will try again if it is refused. */
  readonly hasLost?: boolean;
}

/**
 * - `written`: a majority has the row. For an unconditional write, `previous` is the replaced row
 *   without its body, unless `isPreviousUnknown`.
 * - `replaced`: the attempt was never stored, and counts as written just before a concurrent one.
 * - `refused`: no replica has accepted the attempt. The row has another version than the expected
 *   one, or `by` is newer than the attempt.
 * - `open`: a minority may have accepted the attempt. If another replica had a higher fence,
 *   `acceptedBy` lists those that are known to have accepted it. With `lacksSpace`, no majority of
 *   the replicas is both reachable and has space.
 */
export type AttemptOutcome =
  | {
      readonly outcome: 'written';
      readonly previous?: Row | undefined;
      readonly isPreviousUnknown?: boolean;
    }
  | { readonly outcome: 'replaced' }
  | { readonly outcome: 'refused'; readonly by: Version }
  | {
      readonly outcome: 'open';
      readonly acceptedBy?: readonly number[];
      readonly lacksSpace?: true;
    };

export interface RowOwnerService {
  /** Runs the attempts of a row one at a time. */
  writeRow(attempt: RowAttempt): Promise<AttemptOutcome>;
}
