/** Long-running operations that resume or roll back after a crash. */
export {
  type Adoption,
  type Difference,
  type Differences,
  inPages,
  orUnchecked,
  unlessMissing,
} from './difference.ts';
export { operationMigrations } from './migrations.ts';
export { createOperations, type Operations } from './operations.ts';
export type { Waker } from './redis-waker.ts';

/** The Redis client is loaded only if Redis is configured. */
export const loadWaker = () => import('./redis-waker.ts');

export type { SavedState } from './record.ts';
export { hasEnded, type Operation, type OperationState } from './record.ts';
export type { RestoreState } from './restore-state.ts';
export { type OperationSettings, operationSettings } from './settings.ts';
export {
  declareWorkflow,
  type NewOperation,
  type Outcome,
  rerunLater,
  type Step,
  type StepContext,
  type StepResult,
  type Workflow,
  type WorkflowDeclaration,
} from './workflow.ts';
