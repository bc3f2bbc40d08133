/** Stacks over OpenStack's orchestration API (Heat v1). */

export { orchestrationMigrations } from '#core/schemas/orchestration/migrations/index';
export { orchestrationSettings } from '#core/schemas/orchestration/settings';
export type { StackCaller } from './caller.ts';
export type {
  CallService,
  HourlyPrice,
  LoadHistory,
  TemplateReader,
  TemplateStore,
} from './core.ts';
export { metadataAddress } from './deployments/address.ts';
export type { StackOperators } from './operators.ts';
export { createOrchestration, type Orchestration } from './orchestration.ts';
export { collectLocalFiles } from './stack-model/local-files.ts';
export { dataLossView } from './stack-model/losses.ts';
