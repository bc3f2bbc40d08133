/** The form of a change to a server, and of its steps. */
import Type, { type Static } from 'typebox';
import type { Operation, SavedState } from '#core/operations';
import type { ComputeCore, Tx } from '../../core.ts';
import type { ServerRow } from '../../tables.ts';

export const Input = Type.Object({
  serverId: Type.String(),
  change: Type.String(),
  input: Type.Record(Type.String(), Type.Unknown()),
});

export interface ChangeStep {
  readonly server: ServerRow;
  readonly input: Readonly<Record<string, unknown>>;
  readonly operation: Operation;
  readonly signal: AbortSignal;
  progress(done: number, total: number, unit?: string): void;
  /** Writes to the row immediately, for state that must survive an interruption. */
  write(values: Partial<ServerRow>): Promise<void>;
}

export interface ChangeResult {
  readonly row?: Partial<ServerRow>;
  /** Runs the change again, with `remember` added to the operation's memory. */
  readonly again?: true;
  readonly remember?: SavedState;
  commit?(transaction: Tx): Promise<void>;
}

export interface Change {
  run(core: ComputeCore, step: ChangeStep): Promise<ChangeResult | undefined>;
  /** Runs in the transaction that ends a failed operation. */
  failed?(
    core: ComputeCore,
    transaction: Tx,
    input: Static<typeof Input> & { readonly operation: Operation },
  ): Promise<void>;
  undo?(core: ComputeCore, step: Omit<ChangeStep, 'progress'>): Promise<void>;
  /** The request reserves a volume or a port, which `undo` releases even if `run` never ran. */
  readonly isBegunByRequest?: true;
  /** Deletes what a successful change has replaced. */
  release?(core: ComputeCore, step: Pick<ChangeStep, 'input'>): Promise<void>;
}
