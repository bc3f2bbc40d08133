/** What the stages of the pipeline are built from. */
import type { Clock, Logger, Metrics } from '#common';
import type { Admission } from './admission/admission.ts';
import type { Handler } from './exchange.ts';
import type { ProxySettings } from './settings.ts';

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
