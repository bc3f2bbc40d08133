/** The stages that every request passes before it reaches a dialect. */
import type { Handler, Stage } from './exchange.ts';
import type { PipelineOptions } from './pipeline-options.ts';
import { createAdmissionStage } from './stages/admission.ts';
import { createBodyMemory } from './stages/body-memory.ts';
import { createHeaderBounds } from './stages/header-bounds.ts';
import { createRequestMetrics } from './stages/request-metrics.ts';

export function createPipeline(options: PipelineOptions, dialect: Handler): Handler {
  const stages = [createRequestMetrics, createBodyMemory, createAdmissionStage, createHeaderBounds];
  return compose(
    stages.map((create) => create(options)),
    dialect,
  );
}

export function compose(stages: readonly Stage[], last: Handler): Handler {
  return stages.reduceRight<Handler>((next, stage) => (exchange) => stage(exchange, next), last);
}
