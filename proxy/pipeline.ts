/** The stages that every request passes before it reaches a dialect. */
import type { Clock, Logger, Metrics } from '#common';
import type { Admission } from './admission/admission.ts';
import type { Handler, Stage } from './exchange.ts';
import type { ProxySettings } from './settings.ts';
import { createAdmissionStage } from './stages/admission.ts';
import { createBodyMemory } from './stages/body-memory.ts';
import { createHeaderBounds } from './stages/header-bounds.ts';
import { createRequestMetrics } from './stages/request-metrics.ts';

export interface PipelineOptions {
  /** `swift` or `s3`: the label of its metrics and log lines. */
  readonly dialect: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly settings: ProxySettings;
  readonly admission: Admission;
  readonly refuse: (status: number, reason: string) => ReturnType<Handler>;
}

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
