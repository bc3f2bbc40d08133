/**
 * The gate through which every effect outside the cloud passes. A restored cloud has its original's
 * keys and addresses, so its gate is closed until the operator says that it replaces the original.
 */
import { Failure, isFailure } from './failure.ts';

export interface OutgoingGate {
  /** The gate can open at any time. It closes only while the cloud is stopped. */
  isClosed(): boolean;
}

const code = 'restored-copy';

export const takeOverAdvice = 'If the original is gone for good, run `pileus backup take-over`';

/** `refused` completes "A restored cloud does not …". */
export function passGate(gate: OutgoingGate | undefined, refused: string): void {
  if (gate?.isClosed() !== true) return;
  const message = `A restored cloud does not ${refused} until it replaces its original. ${takeOverAdvice}`;
  throw new Failure('conflict', code, message);
}

export const isClosedGate = (error: unknown): boolean => isFailure(error) && error.code === code;
