/** Streams of disk content that skip holes, so that copying a disk costs what its data costs. */

/** Data, or the length in bytes of a run of zeros. */
export type SparseBytes = AsyncIterable<Buffer | number>;

export const lengthOfRun = (run: Uint8Array | number): number =>
  typeof run === 'number' ? run : run.length;

/** Reports the offset after each run. */
export async function* withProgress(
  runs: SparseBytes,
  report: (doneBytes: number) => void | Promise<void>,
): SparseBytes {
  let doneBytes = 0;
  for await (const run of runs) {
    doneBytes += lengthOfRun(run);
    yield run;
    await report(doneBytes);
  }
}

const zerosBytes = 1024 * 1024;

/** The chunks of zeros share one buffer, which the reader must not change. */
export async function* withoutHoles(runs: SparseBytes): AsyncGenerator<Buffer> {
  let zeros: Buffer | undefined;
  for await (const run of runs) {
    if (typeof run !== 'number') yield run;
    else
      for (let left = run; left > 0; left -= zerosBytes) {
        zeros ??= Buffer.alloc(zerosBytes);
        yield zeros.subarray(0, Math.min(left, zerosBytes));
      }
  }
}
