/**
 * The lines in which an error is printed. A message may quote what users wrote, so a line break in
 * it is text, unless the error is declared here to have a layout.
 */
import { Failure, type FailureKind, isFailure, messageOf } from '#common/failure';

export class LaidOutFailure extends Failure {
  readonly lines: readonly string[];

  constructor(kind: FailureKind, code: string, lines: readonly string[], cause?: unknown) {
    super(kind, code, lines.join('\n'), { cause });
    this.lines = lines;
  }
}

/**
 * These errors arrive from another process as plain messages, and quote no tenant's text as it is.
 */
const laidOutCodes = ['bad-settings', 'settings-undone', 'start-failed'];

export function linesOf(error: unknown): readonly string[] {
  if (error instanceof LaidOutFailure) return error.lines;
  const isLaidOut = isFailure(error) && laidOutCodes.includes(error.code);
  return isLaidOut ? messageOf(error).split('\n') : [messageOf(error)];
}

/** Rethrows the failure of a call that lays out its refusals, and escapes the names in them. */
export function keepLayout(error: unknown): never {
  if (!isFailure(error)) throw error;
  throw new LaidOutFailure(error.kind, error.code, messageOf(error).split('\n'), error);
}

export const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
