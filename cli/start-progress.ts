/**
 * Tells a slow start from a start that is stuck. On a busy machine, a single step can take minutes.
 */

export interface StartProgress {
  readonly step: string;
  readonly processorMs: number;
}

export const startRoundMs = 120_000;
/** More processor time than a cloud uses in a round while it only waits, as for other members. */
const workMsMin = 3_000;
/** An endless loop uses the processor too. */
const roundsMax = 30;

/** Repeats `waitRound` until it returns true. False after a round without progress. */
export async function waitWhileProgressing(
  read: () => StartProgress,
  waitRound: () => Promise<boolean | undefined>,
): Promise<boolean> {
  for (let round = 0; round < roundsMax; round++) {
    const before = read();
    if (await waitRound()) return true;
    const { step, processorMs } = read();
    if (step === before.step && processorMs - before.processorMs < workMsMin) break;
  }
  return false;
}
