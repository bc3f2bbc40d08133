/** Usage records of resources, from which invoices and reports are computed. */
export { beginUsage, type ExistingResource, type ListExistingResources } from './begin-usage.ts';
export { addUsage, type CountedUse, countUsage } from './counters.ts';
export {
  type Labelled,
  type Labels,
  labelNames,
  labelUsage,
  relabelUsage,
  withLabels,
} from './labels.ts';
export { usageMigrations } from './migrations.ts';
export {
  listOpenUsage,
  listUsage,
  type UsageQuery,
  type UsageSpan,
  usageOf,
  usageSince,
} from './reading.ts';
export {
  endUsage,
  setUsage,
  type UsageFacts,
  type UsageKind,
  usageKinds,
} from './spans.ts';
export { followStoredBytes } from './stored-bytes.ts';
