/** Whether anybody still reads the standard output. */

let hasOutputFailed = false;

/** False after a write has failed, as when `head` has read enough. */
export const isOutputOpen = (): boolean => !hasOutputFailed;

export function noteOutputFailure(): void {
  hasOutputFailed = true;
}
