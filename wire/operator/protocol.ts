/**
 * The protocol between the command line and a running cloud: one HTTP POST per call on
 * `run/control.sock` (owner only). The response is JSON lines: any number of `{progress}`, then one
 * `{result}` or `{failure}`.
 */
import type { Facts, FailureKind } from '#common';

export interface Progress {
  readonly what: string;
  readonly done: number;
  /** 0 when unknown. */
  readonly total: number;
  readonly unit: 'bytes' | 'steps';
}

export type ControlLine =
  | { readonly progress: Progress }
  | { readonly result: unknown }
  | { readonly failure: { kind: FailureKind; code: string; message: string; facts: Facts } };

/** A call before `dispatch` has checked its arguments. Its result must be JSON. */
export type ControlHandler = (
  args: Readonly<Record<string, unknown>>,
  report: (progress: Progress) => void,
) => Promise<unknown>;
