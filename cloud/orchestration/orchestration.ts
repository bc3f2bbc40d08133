/** Creates the orchestration service, to be mounted on an API server. */

import type { BackgroundWork, SuspectDocumentSource } from '#common';
import type { MountableService } from '#core/api';
import { type CoreOptions, StackCore } from './core.ts';
import { type Guest, guestDeploymentDocument } from './deployments/guests.ts';
import { type StackOperators, stackOperators } from './operators.ts';
import { nestedStacks } from './resource-runtime/nested.ts';
import { type Authenticate, stackService } from './service.ts';
import { type GuestSignal, takeGuestSignal } from './signals/guests.ts';
import { scheduleWork } from './signals/schedules.ts';
import { invalidStoredStacks } from './stack-model/invalid-stored.ts';
import { convergeWorkflow } from './workflows/converge.ts';
import { expireWorkflow } from './workflows/expire.ts';

export interface OrchestrationOptions extends CoreOptions {
  readonly authenticate: Authenticate;
}

export interface Orchestration {
  readonly service: MountableService;
  readonly operators: StackOperators;
  readonly doubtfulStacks: SuspectDocumentSource;
  readonly schedules: BackgroundWork;
  /** Handles a guest's signal at the metadata address. Returns whether it was for a stack. */
  takeSignal(signal: GuestSignal): Promise<boolean>;
  deploymentsFor(guest: Guest): Promise<string | undefined>;
}

export function createOrchestration({
  authenticate,
  ...options
}: OrchestrationOptions): Orchestration {
  const core = new StackCore(options, nestedStacks);
  core.operations.add([convergeWorkflow(core), expireWorkflow(core)]);
  return {
    service: stackService(core, authenticate),
    operators: stackOperators(core),
    doubtfulStacks: invalidStoredStacks(core),
    schedules: scheduleWork(core),
    takeSignal: (signal) => takeGuestSignal(core, signal),
    deploymentsFor: (guest) => guestDeploymentDocument(core, guest),
  };
}
