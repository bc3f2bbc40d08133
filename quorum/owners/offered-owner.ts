/** Bounds the attempts that a process runs for other machines. */
import { Failure } from '#common';
import type { RowOwnerService } from '#wire';

/**
 * A bucket's rows have one owner, whose limit on the calls to a device would otherwise be that of
 * the whole cluster. A writer that is turned away runs its attempt itself.
 */
export function offeredOwner(owner: RowOwnerService, inFlightMax: () => number): RowOwnerService {
  let inFlight = 0;
  return {
    writeRow: async (attempt) => {
      if (inFlight >= inFlightMax()) {
        const message = 'The owner of the row runs too many writes of other machines';
        throw new Failure('busy', 'owner-busy', message);
      }
      inFlight += 1;
      try {
        return await owner.writeRow(attempt);
      } finally {
        inFlight -= 1;
      }
    },
  };
}
